# lua-files.awk - saves each Lua block of a page that starts with "-- file: NAME" as OUT/NAME.
/^```/ { inside = $0 == "```lua"; file = ""; next }
inside && file == "" && /^-- file: / { file = OUT "/" $3 }
inside && file != "" { print >file }
