job "hello" {
  task "hello" {
    driver = "exec"
    artifact { source = "./hello" }
    config { command = "hello" }
  }
}
