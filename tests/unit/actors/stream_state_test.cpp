// Concurrent readers of one stream.
#include <gtest/gtest.h>

#include <future>

#include "tests/unit/actors/world.h"

namespace troupe::test {
namespace {

void give(const Ref<detail::StreamState<int>>& stream, int item) {
  World::on(stream->lane(), [&] {
    Writer bytes;
    encode(bytes, item);
    Reader reader(bytes.bytes());
    stream->take_item(reader);
  });
}

TEST(StreamState, AWaitingReaderIsNotDisplaced) {
  World world;
  auto stream = Ref<detail::StreamState<int>>::adopt(new detail::StreamState<int>(world.driver()));
  give(stream, 1);
  std::promise<void> all_asked;
  world.driver().post_function([asked = all_asked.get_future().share()] { asked.wait(); });
  auto first = stream->next(), second = stream->next(), third = stream->next();
  all_asked.set_value();
  EXPECT_EQ(first.get(), 1);
  EXPECT_EQ(failure(std::move(third)).kind, ErrorKind::invalid_argument);
  give(stream, 2);
  EXPECT_EQ(second.get(), 2);
  World::on(world.driver(), [&] { stream->fail(Error(ErrorKind::cancelled, "the test ends")); });
}

}  // namespace
}  // namespace troupe::test
