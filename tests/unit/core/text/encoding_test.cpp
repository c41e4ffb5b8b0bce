#include "core/text/encoding.h"

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "core/text/json.h"
#include "core/text/utf8.h"

namespace troupe::text {
namespace {

using namespace std::string_view_literals;

TEST(Encoding, IsDetectedFromTheFirstBytes) {
  EXPECT_EQ(detect_encoding("\xEF\xBB\xBFtext").bom_size, 3U);
  EXPECT_EQ(detect_encoding("\xFF\xFEt\0"sv).name, "UTF-16LE");
  EXPECT_EQ(detect_encoding("\xFE\xFF\0t"sv).name, "UTF-16BE");
  EXPECT_EQ(detect_encoding("t\0e\0x\0t\0"sv).name, "UTF-16LE");
  EXPECT_EQ(detect_encoding("text").name, "");
}

TEST(Encoding, FilesBecomeUtf8) {
  for (std::string_view saved : {"x\xE2\x82\xAC"sv, "\xEF\xBB\xBFx\xE2\x82\xAC"sv, "\xFF\xFEx\0\xAC\x20"sv,
                                 "\xFE\xFF\0x\x20\xAC"sv, "\xFF\xFE\0\0x\0\0\0\xAC\x20\0\0"sv, "x\x80"sv})
    EXPECT_EQ(to_utf8(saved), "x\u20AC");
  EXPECT_EQ(to_utf8(""), "");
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
