/** The path of dashboard.url without its last slash. It goes before the path of every link and request. */
export const ROOT = new URL('.', import.meta.url).pathname.slice(0, -1);
