// Admission webhook on Go's net/http. It denies every object, in the way that the object's name says.
package main

import (
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"strings"
)

func deny(w http.ResponseWriter, r *http.Request) {
	var review map[string]any
	if err := json.NewDecoder(r.Body).Decode(&review); err != nil || r.ProtoMajor != 2 {
		http.Error(w, "no review over HTTP/2", http.StatusBadRequest)
		return
	}
	request := review["request"].(map[string]any)
	status := map[string]any{"message": r.RequestURI}
	review["response"] = map[string]any{"uid": request["uid"], "allowed": false, "status": status}

	var body io.Writer = w
	switch request["name"] {
	case "goaway":
		w.Header().Set("Connection", "close")
	case "hints":
		w.WriteHeader(http.StatusEarlyHints)
	case "large-header":
		w.Header().Set("Padding", strings.Repeat("a", 500_000))
	case "large-body":
		review["padding"] = strings.Repeat("a", 2_500_000)
	case "gzip":
		w.Header().Set("Content-Encoding", "gzip")
		compressed := gzip.NewWriter(w)
		defer compressed.Close()
		body = compressed
	}
	if err := json.NewEncoder(body).Encode(review); err != nil {
		log.Print(err)
	}
}

func main() {
	http.HandleFunc("/review", deny)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(listener.Addr().(*net.TCPAddr).Port)
	log.Fatal(http.ServeTLS(listener, nil, "webhook.crt", "webhook.key"))
}
