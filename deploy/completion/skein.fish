# fish completion for skein. skein __complete supplies the candidates for all shells.

function __skein_complete
    set -l words (commandline --tokenize --cut-at-cursor --current-process)
    set -l typed (commandline --cut-at-cursor --current-token | string unescape)
    for line in (skein __complete $words[2..] "$typed" </dev/null 2>/dev/null)
        if string match --quiet --regex '^\t' -- $line
            __fish_complete_path (string replace --regex '^--[^=]*=' '' -- "$typed")
        else
            printf '%s\n' $line
        end
    end
end

complete --command skein --no-files --arguments '(__skein_complete)'
