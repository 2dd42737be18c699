import js from "@eslint/js";
import typescript from "typescript-eslint";

// No rule needs type information: tests are linted but not type-checked.
export default [js.configs.recommended, ...typescript.configs.recommended];
