// Package top shows a live view of an agent in a terminal.
//
// A [Model] holds the state of the screen. It receives overviews, key presses and size changes, and renders text. It is
// a plain value that needs no clock, terminal or agent. [Run] displays a model on a real terminal with bubbletea.
// [Print] writes all tables once, for pipes and files.
//
// # Guarantees
//
//   - The rendered screen is never wider or higher than the terminal.
//   - Tenant keys, reasons and errors cannot send escape sequences to the terminal.
//   - If the agent becomes unreachable, the view keeps running. It shows the last state, marked as old, until the agent
//     is back.
//
// # Non-guarantees
//
//   - If a queue has thousands of tenants, only the tenants in the agent's overview are shown.
package top
