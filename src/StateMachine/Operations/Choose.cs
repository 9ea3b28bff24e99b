using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using System.Text.Json;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>
    /// A nested transaction. All conditions, including nested ones, are evaluated against the rows as they were before
    /// the first operation.
    /// </summary>
    /// <param name="If">What must all be true for <paramref name="Then"/>; an empty list is true.</param>
    /// <remarks>Every operation must name a table. This one has none of its own, so it passes a placeholder.</remarks>
    public sealed record Choose(
        ImmutableArray<Condition> If,
        ImmutableArray<Operation> Then,
        ImmutableArray<Operation> Else
    ) : Operation(SystemTables.Tables)
    {
        internal override OperationKind Kind => OperationKind.Choose;

        internal override string Label => "choose";

        internal override bool Grows => Then.Concat(Else).Any(operation => operation.Grows);

        public override TouchedKeys[] Touches() =>
            [.. If.Select(TouchedKeys.Of), .. Then.Concat(Else).SelectMany(operation => operation.Touches())];

        internal static Choose Read(scoped ref SpanReader reader) => ChoiceCodec.Read(ref reader);

        internal override void Write(ByteWriter writer) => ChoiceCodec.Write(writer, If, Then, Else);

        internal override OperationResult? Evaluate(in OperationContext context)
        {
            // The conditions of all nested transactions were evaluated in advance, in the order in which they run.
            var succeeded = context.NextDecision();
            var branch = succeeded ? Then : Else;
            var results = new OperationResult[branch.Length];
            for (var at = 0; at < results.Length; at++)
            {
                if (context.TryRun(branch[at]) is not { } result)
                {
                    // The operation has failed, which fails the whole transaction.
                    return null;
                }

                results[at] = result;
            }

            return new OperationResult.Chosen(succeeded, [.. results]);
        }

        // No lock's guard can reject the choice itself. Each operation of the chosen branch is checked when it runs.
        internal override string? FindGuard(in OperationContext context) => null;

        private protected override string Details() =>
            $"{BytesText.Format(Table)}  then ({DescribeBranch(Then)}) else ({DescribeBranch(Else)})";

        private protected override void WriteDetails(Utf8JsonWriter json)
        {
            json.WriteString("table", Table);
            json.WriteNumber("conditions", If.Length);
            WriteBranch(json, "then", Then);
            WriteBranch(json, "else", Else);
        }

        private static string DescribeBranch(ImmutableArray<Operation> branch) =>
            string.Concat(branch.Select(operation => $"{operation.Describe()};"));

        private static void WriteBranch(Utf8JsonWriter json, string name, ImmutableArray<Operation> branch)
        {
            json.WriteStartArray(name);
            foreach (var operation in branch)
            {
                operation.Describe(json);
            }

            json.WriteEndArray();
        }
    }
}

public abstract partial record OperationResult
{
    /// <summary>What <see cref="Operation.Choose"/> did.</summary>
    /// <param name="Results">What each operation of the branch did, in their order.</param>
    public sealed record Chosen(bool Succeeded, ImmutableArray<OperationResult> Results) : OperationResult
    {
        internal static Chosen Read(scoped ref SpanReader reader)
        {
            // An outcome may come from another site.
            reader.Require(RuntimeHelpers.TryEnsureSufficientExecutionStack(), "results are nested too deeply");
            var succeeded = reader.Flag("succeeded");
            var results = new OperationResult[reader.U16("result count")];
            for (var at = 0; at < results.Length; at++)
            {
                results[at] = ResultCodec.Read(ref reader);
            }

            return new Chosen(succeeded, [.. results]);
        }

        internal override void Write(ByteWriter writer)
        {
            writer.U8((byte)ResultKind.Chosen);
            writer.Flag(Succeeded);
            writer.U16(Results.Length, "a branch's results must be within their limit");
            foreach (var inner in Results)
            {
                inner.Write(writer);
            }
        }
    }
}
