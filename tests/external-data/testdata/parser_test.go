package parser

var madeUp = []testInfo{
	{I: `"\n}"`, P: ignored()},
	// {I: "commented out"},
	{
		I:    "\"ü \u00fc \xc3\xbc \303\274\\\"",
		Opts: []Option{First(true)},
	},
	{
		I: `pods.` + "`",
		Opts: []Option{
			Second(3),
		},
		E: "one\n" + // A comment between the parts.
			"two",
	},
}
