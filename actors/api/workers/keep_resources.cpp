#include "troupe/detail/keep_resources.h"

namespace troupe::detail {
namespace {

thread_local int active_scopes = 0;

}  // namespace

KeepResources::KeepResources() { ++active_scopes; }
KeepResources::~KeepResources() { --active_scopes; }
bool KeepResources::is_active() { return active_scopes > 0; }

}  // namespace troupe::detail
