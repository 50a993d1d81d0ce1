#pragma once
// Everything that a command prints passes through `printable` here, so that no command can forget it.
// Threads: any, after escape_output.

#include <cstdio>
#include <string>
#include <string_view>

namespace kraken::tools {

/// Replaces `stdout` and `stderr` with streams that write what take_printable returns. Into a pipe or a file, standard
/// output goes out at the end: a reader that has had enough, like `head -1`, changes neither what a command does nor
/// its exit code. Call it once, before anything is printed.
void escape_output();

/// Removes all of `pending` but an unfinished character at its end, and returns it as `printable` does, except that
/// newlines and tabs stay. DEL and the C1 controls, which JSON strings may contain, become `\u00NN`, so JSON stays
/// JSON.
std::string take_printable(std::string& pending);

/// Sends the program's own escape sequence, after what was printed to `stream` so far.
void control_terminal(std::FILE* stream, std::string_view sequence);
/// On standard error.
inline void erase_line() { control_terminal(stderr, "\r\x1b[K"); }
/// On standard output.
inline void clear_screen() { control_terminal(stdout, "\x1b[H\x1b[J"); }

}  // namespace kraken::tools
