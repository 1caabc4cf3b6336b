// Prints schemas that zod writes for the draft in the argument, one on each line.
const { z } = require("zod");

const node = z.object({ get children() { return z.array(node); } });
const types = [
  z.string(), z.string().optional(), z.string().default("a"), z.string().nullable(), z.string().min(1), z.email(), z.uuid(),
  z.iso.datetime(), z.iso.duration(), z.ipv6(), z.hostname(), z.emoji(), z.base64(), z.number(), z.int(), z.number().positive(),
  z.enum(["a", "b"]), z.literal("a"), z.array(z.int()), z.tuple([z.string(), z.int()]), z.record(z.string(), z.int()),
  z.union([z.string(), z.int()]), z.looseObject({ a: z.string() }), node,
];
for (const fields of [{}, ...types.map((value) => ({ value }))]) {
  console.log(JSON.stringify(z.toJSONSchema(z.object({ id: z.string(), ...fields }), { target: process.argv[2] })));
}
