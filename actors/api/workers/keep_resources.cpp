#include "troupe/detail/keep_resources.h"

namespace troupe::detail {
namespace {

thread_local int resource_keepers = 0;

}  // namespace

KeepResources::KeepResources() { ++resource_keepers; }
KeepResources::~KeepResources() { --resource_keepers; }
bool KeepResources::is_active() { return resource_keepers > 0; }

}  // namespace troupe::detail
