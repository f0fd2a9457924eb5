package checker

func madeUp(t testing.TB) []testInfo {
	return []testInfo{
		{in: `ii - 7`, env: testEnvs(t)["default"], outType: types.IntType},
		{in: `scale()`, env: testEnv{functions: scaling}},
		{
			in:        `replicas`,
			container: `apps`,
			env: testEnv{idents: []*decls.VariableDecl{
				decls.NewVariable("replicas", types.NewMapType(
					types.StringType,
					types.IntType,
				)),
			}},
		},
		{in: `pods`, err: `undeclared`, outType: types.ErrorType},
	}
}
