// A child that the program forks without exec inherits all of the library's state. It must not keep the
// connections open, because their peers would consider a dead parent alive, and it must not use resources
// that belong to the parent.
//
// Thread-safe. Children of vfork, posix_spawn and system call exec at once, which closes the connections.
#pragma once

namespace troupe {

// Registers a socket that such children close immediately.
void keep_from_forks(int fd);

// Registers a function that runs in each such child before fork() returns. A process can register eight.
void in_forked_children(void (*run)());

}  // namespace troupe
