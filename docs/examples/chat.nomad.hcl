# A language model from Hugging Face on three nodes. It answers the text that is posted to its port.
variable "model" {
  default = "HuggingFaceTB/SmolLM2-135M-Instruct"
}
variable "image" {
  default = "huggingface/transformers-pytorch-gpu" # or another with python3, torch and transformers
}
variable "gpus" {
  default = 1 # 0: on the processor
}
variable "count" {
  default = 3
}

job "chat" {
  group "chat" {
    count          = var.count
    shutdown_delay = "1s"
    constraint { distinct_hosts = true }
    ephemeral_disk { size = 1000 }
    network {
      port "http" { to = 8000 }
    }
    service {
      name     = "chat"
      provider = "nomad"
      port     = "http"
      check {
        type     = "tcp"
        interval = "5s"
        timeout  = "2s"
      }
    }

    task "serve" {
      driver = "docker"
      config {
        image   = var.image
        command = "python3"
        args    = ["/local/serve.py"]
        ports   = ["http"]
      }
      resources {
        memory = 2048
        dynamic "device" {
          for_each = var.gpus > 0 ? [var.gpus] : []
          labels   = ["nvidia/gpu"]
          content { count = device.value }
        }
      }

      artifact {
        source      = "hf://${var.model}"
        destination = "local/model"
        options {
          include = "*.safetensors, *.json, *.jinja"
          exclude = "*/*"
        }
      }

      template {
        destination = "local/serve.py"
        data        = <<-PYTHON
          from http.server import BaseHTTPRequestHandler, HTTPServer
          import torch, transformers

          device, dtype = ("cuda", "auto") if torch.cuda.is_available() else ("cpu", torch.float32)
          chat = transformers.pipeline("text-generation", "/local/model", device=device, dtype=dtype)

          class Handler(BaseHTTPRequestHandler):
              def do_POST(self):
                  question = self.rfile.read(int(self.headers["Content-Length"])).decode()
                  answer = chat([{"role": "user", "content": question}], max_new_tokens=64, do_sample=False)
                  self.send_response(200)
                  self.end_headers()
                  self.wfile.write(answer[0]["generated_text"][-1]["content"].encode() + b"\n")

          print("serving on", device, flush=True)
          HTTPServer(("", 8000), Handler).serve_forever()
        PYTHON
      }
    }
  }
}
