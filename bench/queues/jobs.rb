# The producer and the jobs of Sidekiq for full_queue.py: `ruby jobs.rb` produces, and `sidekiq -r jobs.rb` works.
require "securerandom"
require "sidekiq"

NOTES = ENV.fetch("NOTES")

def note(name, number)
  File.write("#{NOTES}/#{name}", "#{number}\n", mode: "a")
end

class Job
  include Sidekiq::Worker

  def perform(number, _text)
    note("done", number)
  end
end

def produce
  (0..).each do |number|
    return note("stopped", number) if File.exist?("#{NOTES}/stop")

    text = SecureRandom.base64(ENV.fetch("JOB_BYTES").to_i * 3 / 4)
    begin
      number.even? ? Job.perform_async(number, text) : Job.perform_in(1, number, text)
      note("accepted", number)
    rescue StandardError => e
      File.write("#{NOTES}/error", "#{e.message} #{e.cause&.message}")
      note("refused", number)
      sleep(0.02)
    end
  end
end

produce unless Sidekiq.server?
