#include "troupe/detail/object_origin.h"

#include "actors/api/internal/lineage.h"
#include "runtime/objects/losses.h"

namespace troupe::detail {
namespace {

constinit thread_local ObjectCollector* collector = nullptr;

}  // namespace

ObjectCollector::ObjectCollector() : outer_(std::exchange(collector, this)) {}
ObjectCollector::~ObjectCollector() { collector = outer_; }

void ObjectCollector::note(const Ref<ObjectHandle>& object) {
  if (collector != nullptr) collector->objects.push_back(object);
}

Ref<ObjectHandle> current_object(const Ref<ObjectHandle>& object) {
  return has_lost_objects.load(std::memory_order_relaxed) && object->lost() ? Lineage::current(object)
                                                                            : object;
}

void record_lineage(LineageRequest request, const EncodedArguments& arguments, const ObjectList& results) {
  if (!results.empty()) Lineage::record(std::move(request), arguments, results);
}

}  // namespace troupe::detail
