// OpenSSL keeps state for each thread that has proved or checked a token.
#pragma once

namespace troupe {

// A thread that is never joined calls this after its last use of a token. Otherwise it could free its state
// while exit() does the same.
void release_crypto_thread_state();

}  // namespace troupe
