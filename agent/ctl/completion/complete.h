/* complete.h - skein __complete, which the scripts in deploy/completion call for every shell.
 * The candidates come from the help of the command, so a new command needs no change here. */
#ifndef SKEIN_AGENT_CTL_COMPLETION_COMPLETE_H
#define SKEIN_AGENT_CTL_COMPLETION_COMPLETE_H

/* words are the n words after "skein". The last one is being typed, and may be empty.
 * Prints one line for each candidate: the whole word, a tab and a description. A line without a
 * word means that the shell should offer file names too. run executes a command line, and is only
 * called with --help. Returns the exit status 0. */
int complete_print_candidates(int (*run)(int argc, char **argv), int n, char **words);

#endif
