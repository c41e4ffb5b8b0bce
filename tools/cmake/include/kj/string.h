// Precedes the header of this name in the include path if Cap'n Proto is older than 1.0.1, as it is in
// Debian 12.
//
// Those versions compare `const char*` with `kj::StringPtr` through the reversed member operator. GCC 13 and
// Clang 16 do not reverse an `operator==` that has a matching `operator!=` (P2468), so they reject
// <capnp/blob.h> without these functions.

// This is outside the guard, so that it finds the real header even if this file was first included by another
// path.
#include_next <kj/string.h>

#ifndef TROUPE_KJ_STRING_H
#define TROUPE_KJ_STRING_H

namespace kj {

inline bool operator==(const char* left, const StringPtr& right) { return StringPtr(left) == right; }
inline bool operator!=(const char* left, const StringPtr& right) { return StringPtr(left) != right; }

}  // namespace kj

#endif
