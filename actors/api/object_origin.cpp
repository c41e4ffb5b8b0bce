#include "troupe/detail/object_origin.h"
#include "runtime/durable/block.h"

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

void ObjectCollector::note_slice(const ObjectHandle& object, std::uint64_t bytes) {
  if (collector != nullptr) collector->slice_bytes[&object] += bytes;
}

ResultObjects objects_in_encoded(const std::function<void(Writer&)>& encode) {
  ObjectCollector surveyed;
  Writer survey = Writer::survey();
  encode(survey);
  if (surveyed.objects.empty()) return {};
  bool has_several_parts = surveyed.objects.size() > 1 || !surveyed.slice_bytes.empty();
  EncodedArguments result(encode);
  return {std::move(result.objects), has_several_parts, checksum(result.bytes.bytes()),
          checksum_in_any_order(result.bytes.bytes())};
}

Ref<ObjectHandle> current_object(const Ref<ObjectHandle>& object) {
  return has_lost_objects.load(std::memory_order_relaxed) && object->lost() ? Lineage::current(object)
                                                                            : object;
}

void record_lineage(LineageRequest request, const EncodedArguments& arguments, const ResultObjects& results) {
  if (!results.objects.empty()) Lineage::record(std::move(request), arguments, results);
}

}  // namespace troupe::detail
