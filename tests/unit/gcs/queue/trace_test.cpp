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
  EXPECT_EQ((*jobs)[0].name, "9");  // at the same moment: by id
  EXPECT_EQ((*jobs)[0].duration, 1500);
  EXPECT_EQ((*jobs)[0].gpus, 0.5);
  EXPECT_EQ((*jobs)[1].submitted, 5000);
}

TEST(TraceTest, FilesOfSpreadsheetsAreRead) {
  for (const char* separator : {",", ";", "\t"}) {
    std::string text =
        "\xEF\xBB\xBFjob_id|num_gpu|submit_time|duration|queue|priority\r\n\r\na|1|0|10|vision|-2\r\n|||||"
        "\r\n";
    for (std::size_t at = 0; (at = text.find('|', at)) != std::string::npos;) text.replace(at, 1, separator);
    auto jobs = read_trace(text, "t.csv");
    ASSERT_TRUE(jobs) << jobs.error().message;
    ASSERT_EQ(jobs->size(), 1u);
    EXPECT_EQ((*jobs)[0].queue, "vision");
    EXPECT_EQ((*jobs)[0].priority, -2);
  }
}

TEST(TraceTest, TitlesCapitalsAndDecimalCommasAreRead) {
  auto jobs = read_trace("Jobs of May\rJob ID;NUM_GPU;Submit Time;Duration\ra;0,5;1,250;1.002,5\r", "t.csv");
  ASSERT_TRUE(jobs) << jobs.error().message;
  EXPECT_EQ(jobs->at(0).gpus, 0.5);
  EXPECT_EQ(jobs->at(0).submitted, 1250);
  EXPECT_EQ(jobs->at(0).duration, 1'002'500);
}

TEST(TraceTest, WhatMayBeReadInTwoWaysIsRefused) {
  const std::string names = "job_id,num_gpu,submit_time,duration\n";
  EXPECT_EQ(wrong(names + "1,1,0,\"1,500\"\n"),
            "t.csv:2: column duration: \"1,500\" may have thousands or a fraction: write 1500 or 1,5000");
  EXPECT_EQ(wrong(names + "1,1,0,1,5\n"),
            "t.csv:2: there are more cells than columns: put what has a comma in quotes");
  EXPECT_EQ(wrong(names + "Total,9,5,70\n"), "t.csv:2: a row of sums is no job: take it out");
  EXPECT_NE(wrong("job_id;num_gpu;submit_time;duration\n1;1;0;1.500\n"), "");
}

TEST(TraceTest, WhatIsWrongIsNamedWithItsPlace) {
  const std::string names = "job_id,num_gpu,submit_time,duration\n";
  EXPECT_EQ(wrong(""), "t.csv:1: the file is empty: its first line names the columns");
  EXPECT_EQ(wrong(names), "t.csv:1: there is no job below the names of the columns");
  EXPECT_EQ(wrong("job_id,gpus\n1,2\n"), "t.csv:1: there is no column num_gpu in \"job_id,gpus\"");
  EXPECT_EQ(wrong(names + "1,1,0,60\n2,x,0,60\n"), "t.csv:3: column num_gpu: a number is needed, not \"x\"");
  EXPECT_EQ(wrong(names + "1,1,0\n"), "t.csv:2: column duration: a number is needed, not \"\"");
  EXPECT_EQ(wrong(names + "1,1,-5,60\n"), "t.csv:2: column submit_time: -5 is out of range");
  EXPECT_EQ(wrong(names + "1,1.5,0,60\n"),
            "t.csv:2: column num_gpu: 1.5 is neither a part of one GPU nor a number of whole ones");
  EXPECT_EQ(wrong(names + "1,0,0,60\n"), "t.csv:2: job 1 asks for no GPU and no CPU");
}

}  // namespace
}  // namespace troupe::gcs
