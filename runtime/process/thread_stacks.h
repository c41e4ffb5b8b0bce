// Takes the stacks of this process's threads, by sending each of them the signal SIGRTMAX - 3. Like any
// signal, it can end a system call early with EINTR. Threads that block it, such as the runtime's own, are
// left out.
//
// Any thread may call it. It blocks, and it reports problems in the text that it returns.
#pragma once

#include <string>

namespace troupe {

std::string describe_thread_stacks();

}  // namespace troupe
