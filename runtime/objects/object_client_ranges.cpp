// The part of ObjectClient that reads ranges of objects.
#include "runtime/objects/object_client.h"
#include "runtime/objects/object_session.h"
#include "runtime/objects/wire_objects.h"

namespace troupe {

void ObjectClient::read_ranges(std::vector<ObjectRange> ranges, const std::function<void(Parts)>& done) {
  std::size_t count = ranges.size();
  auto fail = [done, count] { done(Parts(count)); };
  auto succeed = [done, count](capnp::Response<wire::ObjectStore::ReadRangesResults>&& reply) {
    KJ_REQUIRE(reply.getParts().size() == count);
    Parts parts;
    for (capnp::Data::Reader part : reply.getParts()) {
      auto bytes = std::as_bytes(std::span(part.begin(), part.size()));
      parts.emplace_back(bytes.begin(), bytes.end());
    }
    done(std::move(parts));
  };
  auto ask = [this, ranges = std::move(ranges), succeed, fail] {
    auto session = this->session();
    if (!session || session->store == nullptr) return fail();
    flush(*session);
    auto request = KJ_ASSERT_NONNULL(session->store).readRangesRequest();
    write_ranges(request.initRanges(static_cast<unsigned>(ranges.size())), ranges);
    outside_.loop->spawn("reading ranges of objects",
                         request.send().then(kj::cp(succeed)).catch_([fail](kj::Exception&&) { fail(); }));
  };
  if (!post(std::move(ask), fail)) fail();
}

}  // namespace troupe
