import js from "@eslint/js";

export default [
	js.configs.recommended,
	// The type check finds undefined names, and knows the globals of Node and browsers.
	{ rules: { "no-undef": "off", eqeqeq: "error", "prefer-const": "error" } },
	{ files: ["**/*.jsx"], languageOptions: { parserOptions: { ecmaFeatures: { jsx: true } } } },
];
