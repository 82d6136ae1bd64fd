# Plans a rollout and a profile for 10,000 machines. The cluster is made by the scheduler's tests' own, which checks by GoogleTest.
steppe_program(bench-rollout SOURCES plan_main.cc
  ROOMS init/base init/io init/upgrade image/sign agent/os/profiles agent/os/rollout agent/scheduler bench/report SYSTEM GTest::gtest)
