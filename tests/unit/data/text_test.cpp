// Text cleaning and record formats.
#include <gtest/gtest.h>

#include "actors/data/read/records.h"
#include "actors/data/text/normalize.h"
#include "actors/data/text/utf8.h"
#include "troupe/errors.h"

namespace troupe::data {
namespace {

std::vector<std::string> texts_of(std::string_view text, const Layout& layout) {
  std::vector<std::string> out;
  each_record(text, layout, [&](RawRecord&& record) {
    out.push_back(record.problem.empty() ? record.text : std::to_string(record.line) + " " + record.problem);
  });
  return out;
}

std::vector<std::string> rows_of(const std::string& text, char separator = ',') {
  Layout layout{Format::csv, Unit::line, "text", separator};
  std::size_t header = read_header(text, layout);
  return texts_of(text.substr(header), layout);
}
using Texts = std::vector<std::string>;

TEST(DataText, ValidatesUtf8) {
  EXPECT_TRUE(is_utf8("gr\u00fcn"));
  EXPECT_FALSE(is_utf8("gr\xFCn"));
  EXPECT_EQ(unfinished("gr\xC3"), 1U);
  EXPECT_EQ(unfinished("gr\u00fc"), 0U);
}

TEST(DataText, CleanedTextHasOneSpaceBetweenWords) {
  EXPECT_EQ(tidy("  e\u0301t\u00e9 \u00a0 is\t \r\n\r\n\r\n here  \n"), "\u00e9t\u00e9 is\n\nhere");
}

TEST(DataText, AZeroWidthSpaceDoesNotSplitAWord) {
  EXPECT_EQ(tidy("hy\u200bphen \ufeff to\ufeffgether e\u200b\u0301"), "hyphen together \u00e9");
}

TEST(DataRecords, SplitsLinesAndParagraphs) {
  EXPECT_EQ(texts_of("one\r\n\r\n  \ntwo", {}), (Texts{"one", "two"}));
  Layout paragraphs{Format::text, Unit::paragraph};
  EXPECT_EQ(texts_of("a\r\nb\r\n \r\n\r\nc\n", paragraphs), (Texts{"a\nb", "c"}));
  EXPECT_EQ(end_of_records("a\nb\n\nc\nd", paragraphs), 5U);
  EXPECT_EQ(end_of_records("a\nb", paragraphs), 0U);
}

TEST(DataRecords, ReadsSpreadsheetCsv) {
  Texts wanted{"a, \"b\"\nc", "d"};
  EXPECT_EQ(rows_of("id,text\r\n1,\"a, \"\"b\"\"\nc\"\r\n2,d\r\n"), wanted);
  EXPECT_EQ(rows_of("id;text\n1;\"a, \"\"b\"\"\nc\"\n;\n2;d", ';'), wanted);
  EXPECT_THROW(rows_of("id;text\n1;a\n"), InvalidArgument);
  EXPECT_EQ(rows_of("Sales of May\n\nid\ttext\n1\t\"a, \"\"b\"\"\nc\"\n2\td\n", '\t'), wanted);
  EXPECT_EQ(rows_of("id,text\n1,a,b\n2,d"), (Texts{"0 the row has 3 fields, but the header has 2", "d"}));
  EXPECT_EQ(rows_of("id,text\n1,\"a\n2,d\n"), (Texts{"0 the row has an unterminated quote", "d"}));
  EXPECT_EQ(rows_of("ID, Text\n1,d\n"), Texts{"d"});
  EXPECT_THROW(rows_of("id,name\n1,a\n"), InvalidArgument);
}

TEST(DataRecords, CsvIsCutAtRowBoundaries) {
  Layout layout{Format::csv, Unit::line, "text", ',', 0, 1};
  EXPECT_EQ(end_of_records("a\n\"b\nc", layout), 2U);
  EXPECT_EQ(end_of_records("a\n\"b\nc\"\n", layout), 8U);
  EXPECT_EQ(end_of_records("a\nb", layout), 2U);
}

TEST(DataRecords, JsonLinesErrorsNameTheProblem) {
  Layout layout{Format::json_lines, Unit::line, "text"};
  auto found = texts_of("{\"text\": \"a\\nb\"}\n{\"body\": 1}\n{\"text\": 1}\n[\n{\"text\"\n", layout);
  ASSERT_EQ(found.size(), 5U);
  EXPECT_EQ(found[0], "a\nb");
  EXPECT_NE(found[1].find("1 the record has no field \"text\" (found: body)"), std::string::npos) << found[1];
  EXPECT_NE(found[2].find("is not a string"), std::string::npos);
  EXPECT_NE(found[3].find("jq"), std::string::npos);
  EXPECT_NE(found[4].find("invalid JSON"), std::string::npos);
}

}  // namespace
}  // namespace troupe::data
