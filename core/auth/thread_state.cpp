#include "core/auth/thread_state.h"

#include <openssl/crypto.h>

namespace troupe {

void release_crypto_thread_state() { OPENSSL_thread_stop(); }

}  // namespace troupe
