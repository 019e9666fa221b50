// The producer and the worker of BullMQ for full_queue.py: `jobs.js produce|work`.
const crypto = require("crypto");
const fs = require("fs");
const { Queue, Worker } = require("bullmq");

const { NOTES, REDIS_URL, JOB_BYTES } = process.env;
const { hostname, port, username, password } = new URL(REDIS_URL);
const connection = { host: hostname, port: Number(port), username, password };
const note = (name, number) => fs.appendFileSync(`${NOTES}/${name}`, `${number}\n`);

async function produce() {
  const queue = new Queue("jobs", { connection });
  for (let number = 0; !fs.existsSync(`${NOTES}/stop`); number++) {
    const text = crypto.randomBytes(Math.floor((JOB_BYTES * 3) / 4)).toString("base64");
    try {
      await queue.add("job", { number, text }, { removeOnComplete: true });
      note("accepted", number);
    } catch (error) {
      fs.writeFileSync(`${NOTES}/error`, error.message);
      note("refused", number);
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  }
  note("stopped", 0);
}

async function work(job) {
  await job.updateProgress(50);
  note("done", job.data.number);
}

if (process.argv[2] === "work") new Worker("jobs", work, { connection }).on("error", console.error);
else produce();
