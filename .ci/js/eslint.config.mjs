import js from "@eslint/js";

export default [
	js.configs.recommended,
	// The type check finds undefined names, and knows the globals of Node and browsers.
	{ rules: { "no-undef": "off", eqeqeq: "error", "prefer-const": "error" } },
	// ESLint does not see that a tag uses its component.
	{
		files: ["**/*.jsx"],
		languageOptions: { parserOptions: { ecmaFeatures: { jsx: true } } },
		rules: { "no-unused-vars": ["error", { varsIgnorePattern: "^[A-Z]" }] },
	},
];
