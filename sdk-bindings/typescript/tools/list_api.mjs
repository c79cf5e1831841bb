/**
 * Prints the public API of the package, one fact on each line. A missing line shows what programs can no longer rely
 * on. The generated types of the schema are left out, because `buf breaking` checks them.
 */
import { Application, OptionDefaults, ReflectionKind } from "typedoc";

const app = await Application.bootstrap({
  entryPoints: ["src/node/index.ts", "src/web/index.ts"],
  excludeExternals: true,
  excludeInternal: true,
  excludePrivate: true,
  excludeTags: ["@generated"],
  blockTags: [...OptionDefaults.blockTags, "@generated"],
  logLevel: "Error",
});
const project = await app.convert();
if (!project) process.exit(1);

/** @type {Set<string>} */
const facts = new Set();
/** The types of all parameters. A new required member of such a type would break programs. */
let passed = "";

/** A type as one text, or one text for each member of a union, because a union may get more members. */
function texts(/** @type {import("typedoc").SomeType | undefined} */ type, /** @type {boolean} */ mayWiden) {
  return mayWiden && type?.type === "union" ? type.types.map(String) : [String(type ?? "")];
}

function needed(/** @type {import("typedoc").DeclarationReflection[]} */ members) {
  return members.filter((one) => !one.flags.isOptional && !one.defaultValue).map((one) => one.name);
}

/** The interfaces that the type of a parameter extends, if it requires no member. Programs may pass them as well. */
function bases(/** @type {import("typedoc").SomeType | undefined} */ type) {
  const target = type?.type === "reference" ? type.reflection : undefined;
  return target?.isDeclaration() && needed(target.children ?? []).length === 0 ? (target.extendedTypes ?? []) : [];
}

function visit(/** @type {import("typedoc").Reflection} */ one) {
  const name = one.getFullName();
  if (/\bv1\b/.test(name)) return;
  if (one.isSignature()) {
    const called = one.parent.getFullName();
    facts.add(`${called} needs [${needed(one.parameters ?? [])}] returns ${one.type}`);
    for (const parameter of one.parameters ?? []) {
      for (const type of [parameter.type, ...bases(parameter.type)]) {
        // The SDK passes the stubs to programs, and takes none from them. Each new gRPC service adds a member.
        if (`${called}(${parameter.name})` !== "node.Invoke.__type(stubs)") passed += ` ${type}`;
        for (const text of texts(type, true)) facts.add(`${called}(${parameter.name}): ${text}`);
      }
    }
    return;
  }
  if (one.isDeclaration() && one.type) {
    for (const text of texts(one.type, one.kindOf(ReflectionKind.TypeAlias))) facts.add(`${name}: ${text}`);
  } else if (one.isReference() || one.kindOf(ReflectionKind.ClassOrInterface)) {
    facts.add(`${name} is ${ReflectionKind.singularString(one.kind)}`);
  }
  one.traverse((child) => {
    visit(child);
    return true;
  });
}
visit(project);
for (const one of project.getReflectionsByKind(ReflectionKind.Interface)) {
  const isPassed = new RegExp(`\\b${one.name}\\b`).test(passed);
  if (isPassed && one.isDeclaration()) facts.add(`${one.getFullName()} needs [${needed(one.children ?? [])}]`);
}
console.log([...facts].sort().join("\n"));
