#include "gcs/queue/trace.h"

#include <gtest/gtest.h>

namespace troupe::gcs {
namespace {

std::string wrong(const std::string& text) {
  auto read = read_trace(text, "t.csv");
  return read ? "" : read.error().message;
}

TEST(TraceTest, ColumnsAreFoundByTheirNames) {
  auto jobs = read_trace(
      "duration,model,num_gpu,job_id,submit_time\n"
      "60,\"a, \"\"b\"\"\",2,10,5\n"
      "1.5,x,0.5,9,5\n",
      "t.csv");
  ASSERT_TRUE(jobs) << jobs.error().message;
  ASSERT_EQ(jobs->size(), 2u);
  EXPECT_EQ((*jobs)[0].name, "9");  // Ties are ordered by ID.
  EXPECT_EQ((*jobs)[0].duration, 1500);
  EXPECT_EQ((*jobs)[0].gpus, 0.5);
  EXPECT_EQ((*jobs)[1].submitted, 5000);
}

TEST(TraceTest, SpreadsheetFilesAreRead) {
  for (const char* separator : {",", "\t"}) {
    std::string text =
        "\xEF\xBB\xBFjob_id|num_gpu|submit_time|duration|queue|priority\r\n\r\na|1|0|10|vision|-2\r\n|||||"
        "\r\n";
    for (std::size_t at = 0; (at = text.find('|', at)) != std::string::npos;) text.replace(at, 1, separator);
    auto jobs = read_trace(text, *separator == ',' ? "t.csv" : "t.TSV");
    ASSERT_TRUE(jobs) << jobs.error().message;
    ASSERT_EQ(jobs->size(), 1u);
    EXPECT_EQ((*jobs)[0].queue, "vision");
    EXPECT_EQ((*jobs)[0].priority, -2);
  }
}

TEST(TraceTest, AColumnWithoutANameIsIgnored) {
  auto jobs = read_trace("job_id,num_gpu,submit_time,duration,\n1,1,0,10,rerun\n2,1,0,10,,\n", "t.csv");
  ASSERT_TRUE(jobs) << jobs.error().message;
  EXPECT_EQ(jobs->size(), 2u);
}

TEST(TraceTest, TitlesAndCapitalsAreRead) {
  auto jobs = read_trace("Jobs of May\nJob ID,NUM_GPU,Submit Time,Duration\na,0.5,1.250,1002.5\n", "t.csv");
  ASSERT_TRUE(jobs) << jobs.error().message;
  EXPECT_EQ(jobs->at(0).gpus, 0.5);
  EXPECT_EQ(jobs->at(0).submitted, 1250);
  EXPECT_EQ(jobs->at(0).duration, 1'002'500);
}

TEST(TraceTest, OtherSeparatorsAndEncodingsAreRefused) {
  EXPECT_TRUE(wrong("job_id;num_gpu;submit_time;duration\n1;1;0;1,5\n")
                  .ends_with("the separator must be a comma, or a tab in a .tsv file"));
  EXPECT_EQ(wrong("job_id,num_gpu,submit_time,duration\ncaf\xE9,1,0,1\n"),
            "t.csv:2: expected UTF-8 text, got the byte 0xE9; save the file as UTF-8");
}

TEST(TraceTest, AmbiguousValuesAreRejected) {
  const std::string names = "job_id,num_gpu,submit_time,duration\n";
  EXPECT_EQ(wrong(names + "1,1,0,\"1,500\"\n"), "t.csv:2: column duration: expected a number, got \"1,500\"");
  EXPECT_EQ(wrong(names + "1,1,0,1,5\n"),
            "t.csv:2: the row has more cells than the header; quote values that contain a comma");
  EXPECT_EQ(wrong(names + "Total,9,5,70\n"), "t.csv:2: a row of totals is not a job; remove it");
}

TEST(TraceTest, ErrorsNameTheirLocation) {
  const std::string names = "job_id,num_gpu,submit_time,duration\n";
  EXPECT_EQ(wrong(""), "t.csv:1: the file is empty: expected a header row with the column names");
  EXPECT_EQ(wrong(names),
            "t.csv:1: the file has no jobs after the header row, which must end with LF or CRLF");
  EXPECT_EQ(wrong("job_id,gpus\n1,2\n"), "t.csv:1: column num_gpu not found in \"job_id,gpus\"");
  EXPECT_EQ(wrong(names + "1,1,0,60\n2,x,0,60\n"), "t.csv:3: column num_gpu: expected a number, got \"x\"");
  EXPECT_EQ(wrong(names + "1,1,0\n"), "t.csv:2: column duration: expected a number, got \"\"");
  EXPECT_EQ(wrong(names + "1,1,-5,60\n"),
            "t.csv:2: column submit_time: -5 is out of range (0 to 1000000000000)");
  EXPECT_EQ(wrong(names + "1,1.5,0,60\n"),
            "t.csv:2: column num_gpu: expected a fraction below 1 or a whole number, got 1.5");
  EXPECT_EQ(wrong(names + "1,0,0,60\n"), "t.csv:2: job 1 requests no GPUs and no CPUs");
}

}  // namespace
}  // namespace troupe::gcs
