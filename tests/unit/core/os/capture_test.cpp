#include "core/os/capture.h"

#include <gtest/gtest.h>

#include "core/os/process.h"

namespace troupe {
namespace {

TEST(CaptureCommand, ReturnsBothStreamsAndTheStatus) {
  auto done =
      capture_command({"sh", "-c", "read line; echo $line; echo $WORD >&2; exit 3"}, {"in\n", {"WORD=err"}});
  ASSERT_TRUE(done);
  EXPECT_EQ(done->output, "in\n");
  EXPECT_EQ(done->errors, "err\n");
  EXPECT_EQ(describe_exit(done->wait_status), "exited with status 3");
}

TEST(CaptureCommand, KillsACommandThatClosesItsOutputAndKeepsRunning) {
  CaptureOptions options{"", overlay_environment({}, {}), std::chrono::seconds(1)};
  auto done = capture_command({"sh", "-c", "exec sleep 1000 >&- 2>&-"}, options);
  ASSERT_FALSE(done);
  EXPECT_EQ(done.error().kind, ErrorKind::unavailable);
}

}  // namespace
}  // namespace troupe
