# The job and the producer for Sidekiq. The worker is Sidekiq's own command. See ../application.py for the protocol.
require "sidekiq"
require_relative "initializer"

def record(event, id)
  File.write("events", "#{event} #{id}\n", mode: "a")
end

class RecordJob
  include Sidekiq::Job
  sidekiq_retry_in { 1 }

  def perform(id, kind)
    if kind == "retried" && !File.exist?("failed-#{id}")
      File.write("failed-#{id}", "")
      raise "the first attempt fails"
    end
    record("ran", id)
  end
end

unless Sidekiq.server?
  $stdin.each_line do |line|
    id, kind = line.split
    begin
      kind == "delayed" ? RecordJob.perform_in(1, id, kind) : RecordJob.perform_async(id, kind)
    rescue => error
      warn error.inspect
      sleep 0.1
      retry
    end
    record("queued", id)
  end
end
