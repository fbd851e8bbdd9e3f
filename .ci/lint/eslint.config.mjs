import js from '@eslint/js';
import globals from 'globals';

const pages = ['internal/apps/dashboard/page/**', 'site/static/**', 'examples/**/static/**'];

export default [
  js.configs.recommended,
  { files: pages, languageOptions: { globals: globals.browser } },
  { ignores: pages, languageOptions: { globals: globals.node } },
];
