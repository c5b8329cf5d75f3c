// The configuration for javascript.sh. Paths are relative to the root of the repository.
const js = require("@eslint/js");
const globals = require("globals");

const WEB_UI = ["node/server/web/site/**/*.js"];

module.exports = [
  js.configs.recommended,
  { rules: { eqeqeq: ["error", "smart"], "no-var": "error", "prefer-const": "error" } },
  { files: WEB_UI, languageOptions: { globals: globals.browser } },
  { ignores: WEB_UI, languageOptions: { globals: globals.node } },
];
