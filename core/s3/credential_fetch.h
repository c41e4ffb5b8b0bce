// Obtains credentials from a source by running its command or calling its service. Thread-safe. It blocks for
// at most 60 s for a command, and for at most four attempts of each HTTP request.
#pragma once

#include "core/base/error.h"
#include "core/s3/credential_source.h"

namespace troupe::s3 {

// Reads token files again on every call, because their owners rotate them. Fails with unavailable if the
// source did not respond in time, and with unauthenticated otherwise. Errors contain no secrets.
Result<Credentials> fetch_credentials(const CredentialSource& source);

}  // namespace troupe::s3
