// The configuration for javascript.sh. Paths are relative to the root of the repository.
const js = require("@eslint/js");
const globals = require("globals");

const IN_BROWSER = ["node/server/web/site/**/*.js", "deploy/site/theme/*.js"];

module.exports = [
  js.configs.recommended,
  { rules: { eqeqeq: ["error", "smart"], "no-var": "error", "prefer-const": "error" } },
  { files: IN_BROWSER, languageOptions: { globals: globals.browser } },
  { files: ["deploy/site/theme/*.js"], languageOptions: { sourceType: "script" } }, // Modules do not load from disk.
  { ignores: IN_BROWSER, languageOptions: { globals: globals.node } },
];
