# docs/scripting.md
node library.mjs
belt plan --detailed-exit-code
