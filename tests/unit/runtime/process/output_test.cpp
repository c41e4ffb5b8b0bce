#include "runtime/process/output.h"

#include <gtest/gtest.h>

namespace troupe {
namespace {

class ScreenTest : public testing::Test {
 protected:
  std::string lines(std::uint64_t process, std::vector<std::string> all, int columns = 80) {
    return screen.show({"n", process, false, std::move(all), "", 0}, columns);
  }
  std::string half(std::uint64_t process, const std::string& text, int columns = 80) {
    return screen.show({"n", process, false, {}, text, 0}, columns);
  }
  // Returns the text that a terminal shows after this output.
  static std::string seen(const std::string& written) {
    std::string above, line;
    std::size_t at = 0;
    for (char c : written) {
      if (c == '\n') {
        above += line + "\n";
        line.clear();
        at = 0;
      } else if (c == '\r') {
        at = 0;
      } else {
        line.replace(at, at < line.size() ? 1 : 0, 1, c);
        ++at;
      }
    }
    return above + line;
  }
  // Unlike the operands of +, the parts are evaluated in order.
  static std::string all(std::initializer_list<std::string> parts) {
    std::string out;
    for (const std::string& part : parts) out += part;
    return out;
  }
  Screen screen;
};

TEST_F(ScreenTest, EachLineHasAPrefix) {
  EXPECT_EQ(lines(3, {"a", "", "b"}), "(n/3) a\n(n/3) \n(n/3) b\n");
  EXPECT_EQ(screen.show({"n", 3, false, {}, "", 7}, 80), "(n/3) … 7 lines omitted; see `troupe logs`\n");
}

TEST_F(ScreenTest, APartialLineIsShownAndContinued) {
  std::string written = half(3, "loading ");
  EXPECT_EQ(seen(written), "(n/3) loading ");
  written += half(3, "loading ... ");
  written += lines(3, {"loading ... done", "next"});
  EXPECT_EQ(seen(written), "(n/3) loading ... done\n(n/3) next\n");
}

TEST_F(ScreenTest, AnotherSourceTerminatesAPartialLine) {
  std::string written = all({half(3, "loading ... "), lines(4, {"other"})});
  EXPECT_EQ(seen(written), "(n/3) loading ... \n(n/4) other\n");
  written += all({half(4, "mine"), half(3, "loading ... 5"), lines(3, {"loading ... 5 done"})});
  EXPECT_EQ(seen(written), "(n/3) loading ... \n(n/4) other\n(n/4) mine\n(n/3) loading ... 5 done\n");
}

TEST_F(ScreenTest, DriverOutputDoesNotCorruptAPartialLine) {
  std::string written = all({half(3, "loading ... "), "answer 42\n", lines(3, {"loading ... done"})});
  EXPECT_EQ(seen(written), "(n/3) loading ... answer 42\n(n/3) loading ... done\n");
}

TEST_F(ScreenTest, AProgressBarStaysOnItsLine) {
  std::string written = all({half(3, " 10%"), half(3, "\r 20%"), half(3, "\r100%"), lines(3, {"\r100%"})});
  EXPECT_EQ(seen(written), "(n/3) 100%\n");
  written = all({half(3, "\r 10%"), lines(4, {"x"}), half(3, "\r 20%"), lines(3, {"\rdone"})});
  EXPECT_EQ(seen(written), "(n/3)  10%\n(n/4) x\n(n/3) done\n");
}

// The end of the first line was dropped.
TEST_F(ScreenTest, ANewLineOfTheSameSourceTerminatesAPartialLine) {
  EXPECT_EQ(seen(all({half(3, "loading"), lines(3, {"ready"})})), "(n/3) loading\n(n/3) ready\n");
}

TEST_F(ScreenTest, LongLinesAreContinuedWithoutRedrawing) {
  EXPECT_EQ(half(3, "....", 10), "(n/3) ....");
  EXPECT_EQ(half(3, ".....", 10), ".");
  EXPECT_EQ(lines(3, {"......"}, 10), ".\n");
}

TEST_F(ScreenTest, AFileGetsOnlyCompleteLines) {
  EXPECT_EQ(all({half(3, "loading", 0), lines(4, {"x"}, 0), lines(3, {"\rloading done"}, 0)}),
            "(n/4) x\n(n/3) loading done\n");
}

}  // namespace
}  // namespace troupe
