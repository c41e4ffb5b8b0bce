#include "core/text/encoding.h"

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "core/text/json.h"
#include "core/text/utf8.h"

namespace troupe::text {
namespace {

using namespace std::string_view_literals;

TEST(Encoding, Utf8IsReadWithOrWithoutAByteOrderMark) {
  for (std::string_view saved : {"x\xE2\x82\xAC\r\n"sv, "\xEF\xBB\xBFx\xE2\x82\xAC\r\n"sv})
    EXPECT_EQ(*try_to_utf8(saved, "a.txt"), "x\u20AC\r\n");
  EXPECT_EQ(*try_to_utf8("", "a.txt"), "");
}

TEST(Encoding, OtherEncodingsAreRefusedWithTheLine) {
  auto refusal = [](std::string_view saved) {
    auto read = try_to_utf8(saved, "a.txt");
    return read ? "" : read.error().message;
  };
  EXPECT_EQ(refusal("Z\xC3\xBCrich\r\n# caf\xE9\r\n"),
            "a.txt:2: expected UTF-8 text, got the byte 0xE9; save the file as UTF-8");
  for (std::string_view saved : {"\xFF\xFEx\0"sv, "\xFE\xFF\0x"sv, "x\0y\0"sv, "x\xE2\x82"sv})
    EXPECT_TRUE(refusal(saved).starts_with("a.txt:1: expected UTF-8 text")) << saved;
}

TEST(Encoding, AnInvalidCharacterDoesNotCorruptTheFollowingCharacters) {
  auto converter = *Converter::open("UTF-16LE");
  std::string converted;
  converter->add("x\0\0\xDC\n\0y\0z"sv, converted);
  EXPECT_TRUE(converter->finish(converted));
  EXPECT_FALSE(converter->finish(converted));
  EXPECT_EQ(converted, "x\xFF\ny\xFF");
}

TEST(Encoding, ACharacterMaySpanChunks) {
  auto converter = *Converter::open("UTF-16LE");
  std::string converted;
  for (char byte : "a\0\0\1z\0"sv) converter->add({&byte, 1}, converted);
  EXPECT_EQ(converted, "a\xC4\x80z");
  EXPECT_FALSE(Converter::open("no-such-encoding"));
}

TEST(Utf8, RejectsOverlongFormsSurrogatesAndTruncatedCharacters) {
  EXPECT_TRUE(is_utf8("gr\u00fcn \U0010FFFF"));
  for (const char* invalid :
       {"ab\xC0\x80", "ab\xE0\x80\x80", "ab\xED\xA0\x80", "ab\xF4\x90\x80\x80", "ab\xC3", "ab\x80"})
    EXPECT_EQ(valid_utf8_prefix(invalid), 2U);
}

TEST(QuoteJson, MatchesNlohmannForEveryByte) {
  for (int byte = 0; byte < 256; ++byte) {
    std::string input = std::string("\u20AC") + static_cast<char>(byte) + "z";
    EXPECT_EQ(quote_json(input),
              nlohmann::json(input).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace));
  }
}

}  // namespace
}  // namespace troupe::text
