# Blanks the lines that contain only a documentation comment. Browsers need no types, and the line numbers stay the same.
/^ *\/\*\*$/,/^ *\*\/$/ s/.*//
s/^ *\/\*\*([^*]|\*[^/])*\*\/$//
# Nor do they need indentation.
s/^ +//
