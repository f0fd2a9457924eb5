mode: good
verb: get
role: view
feature: old
greeting: hello
