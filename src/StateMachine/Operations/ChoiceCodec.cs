using System.Collections.Immutable;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine;

/// <summary>
/// Encodes and decodes the conditions and the two branches of a transaction or a nested transaction.
/// docs/internals/formats/entry.md specifies the bytes.
/// </summary>
internal static class ChoiceCodec
{
    // Set in the byte of a condition's subject if the condition tests a range of keys, whose end then follows the key.
    private const byte RangeFlag = 0x80;

    // Set there if the kinds of hidden values precede the operand.
    private const byte HidesFlag = 0x40;

    public static void Write(
        ByteWriter writer,
        ImmutableArray<Condition> conditions,
        ImmutableArray<Operation> then,
        ImmutableArray<Operation> otherwise
    )
    {
        writer.U16(conditions.Length, "conditions");
        foreach (var condition in conditions)
        {
            Write(writer, condition);
        }

        WriteBranch(writer, then);
        WriteBranch(writer, otherwise);
    }

    public static Operation.Choose Read(scoped ref SpanReader reader)
    {
        var count = reader.U16("condition count");
        reader.Require(count <= Transaction.MaximumOperations, "there are more conditions than the limit");
        var conditions = ImmutableArray.CreateBuilder<Condition>(count);
        for (var i = 0; i < count; i++)
        {
            conditions.Add(ReadCondition(ref reader));
        }

        return new Operation.Choose(conditions.MoveToImmutable(), ReadBranch(ref reader), ReadBranch(ref reader));
    }

    private static void WriteBranch(ByteWriter writer, ImmutableArray<Operation> branch)
    {
        Expect.That(
            branch.Length <= Transaction.MaximumOperations,
            "a transaction's operations must be within their limit"
        );
        CheckLeases(branch);
        Expect.That(
            branch is [_] || !branch.Any(static operation => operation is Operation.Compact { Raises: true }),
            "a transaction that raises the revision must do nothing else"
        );
        writer.U16(branch.Length, "operations");
        foreach (var operation in branch)
        {
            OperationCodec.Write(writer, operation);
        }
    }

    // A new lease's id derives from the transaction's revision, so a transaction can create only one.
    private static void CheckLeases(ImmutableArray<Operation> branch)
    {
        var newLeases = 0;
        var ttl = 0L;
        foreach (var operation in branch)
        {
            if (operation is Operation.Put { Lease.TtlMs: > 0 } put)
            {
                // All puts with a TTL share the lease that the first one creates.
                if (ttl == 0)
                {
                    newLeases++;
                    ttl = put.Lease.TtlMs;
                }

                Expect.That(
                    ttl == put.Lease.TtlMs,
                    "all puts that create a lease in one transaction must have the same TTL"
                );
            }
            else if (operation is Operation.GrantLease or Operation.AcquireLock)
            {
                newLeases++;
            }
        }

        Expect.That(newLeases <= 1, "a transaction may create at most one lease");
    }

    private static ImmutableArray<Operation> ReadBranch(scoped ref SpanReader reader)
    {
        var count = reader.U16("operation count");
        reader.Require(count <= Transaction.MaximumOperations, "there are more operations than the limit");
        var branch = ImmutableArray.CreateBuilder<Operation>(count);
        for (var i = 0; i < count; i++)
        {
            branch.Add(OperationCodec.Read(ref reader));
        }

        return branch.MoveToImmutable();
    }

    private static bool Applies(Comparison comparison, ConditionSubject subject) =>
        comparison is >= Comparison.Equal and <= Comparison.GreaterOrEqual
        || (comparison.IsColumnOnly() && subject is ConditionSubject.Column or ConditionSubject.ColumnOr);

    private static void Write(ByteWriter writer, Condition condition)
    {
        Expect.That(
            Applies(condition.Comparison, condition.Subject),
            "a condition's comparison must be a known operator"
        );
        var flags = (condition.End is null ? 0 : RangeFlag) | (condition.Hides == ValueKinds.None ? 0 : HidesFlag);
        writer.U8((byte)((byte)condition.Subject | flags));
        writer.U8((byte)condition.Comparison);
        writer.WriteTable(condition.Table);
        writer.WriteKey(condition.Key.Span);
        if (condition.End is { } end)
        {
            // An empty end means that the range has no upper bound.
            writer.WriteKey(end.Span, minLength: 0);
        }

        if (condition.Hides != ValueKinds.None)
        {
            writer.U8((byte)condition.Hides);
        }

        WriteOperand(writer, condition);
    }

    private static void WriteOperand(ByteWriter writer, Condition condition)
    {
        switch (condition.Subject)
        {
            case ConditionSubject.Revision
            or ConditionSubject.Version
            or ConditionSubject.Created
            or ConditionSubject.Exists
            or ConditionSubject.Lease:
                writer.I64(condition.Number);
                break;
            case ConditionSubject.Value:
                writer.LongBytes(condition.Operand.Span);
                break;
            case ConditionSubject.Amount:
                Expect.That(
                    DecimalText.TryParse(condition.Operand.Span, out _),
                    "a numeric condition's operand must be a number"
                );
                writer.LongBytes(condition.Operand.Span);
                break;
            case ConditionSubject.Column or ConditionSubject.ColumnOr:
                Expect.That(condition.Column is not null, "a column condition must name its column");
                writer.WriteColumn(condition.Column);
                writer.LongBytes(condition.Operand.Span);
                // ColumnOr also has the value that a missing column counts as.
                if (condition.Subject == ConditionSubject.ColumnOr)
                {
                    Expect.That(!condition.Missing.IsEmpty, "the default for a missing column must not be empty");
                    writer.LongBytes(condition.Missing.Span);
                }

                break;
            case ConditionSubject.RevisionIn:
                var revisions = condition.Operand.Span;
                Expect.That(
                    revisions.Length % sizeof(long) == 0
                        && revisions.Length / sizeof(long) <= FieldLimits.MaximumRevisions,
                    "a condition must not list more revisions than the limit"
                );
                // A list of revisions allows only Equal and NotEqual, which are the first two comparisons.
                Expect.That(
                    condition.Comparison <= Comparison.NotEqual,
                    "a list of revisions can be compared only for equality"
                );
                writer.U8((byte)(revisions.Length / sizeof(long)));
                writer.Bytes(revisions);
                break;
            default:
                throw Expect.Unhandled(condition.Subject);
        }
    }

    private static Condition ReadCondition(scoped ref SpanReader reader)
    {
        var kind = reader.U8("subject");
        var comparison = (Comparison)reader.U8("comparison");
        var subject = (ConditionSubject)(kind & ~(RangeFlag | HidesFlag));
        reader.Require(Applies(comparison, subject), "comparison is unknown");
        var table = reader.ReadTable();
        var key = reader.ReadKey();
        var end = (kind & RangeFlag) == 0 ? (ReadOnlyMemory<byte>?)null : reader.ReadKey(minLength: 0);
        var hides = (kind & HidesFlag) == 0 ? ValueKinds.None : (ValueKinds)reader.U8("hidden values");
        var condition = ReadOperand(ref reader, subject, comparison, table, key);
        return (byte)subject == kind ? condition : condition with { End = end, Hides = hides };
    }

    private static Condition ReadOperand(
        scoped ref SpanReader reader,
        ConditionSubject subject,
        Comparison comparison,
        string table,
        byte[] key
    )
    {
        switch (subject)
        {
            case ConditionSubject.Revision
            or ConditionSubject.Version
            or ConditionSubject.Created
            or ConditionSubject.Exists
            or ConditionSubject.Lease:
                return Condition.OnNumber(table, key, subject, comparison, reader.I64("number"));
            case ConditionSubject.Value:
                return Condition.OnValue(table, key, comparison, reader.LongBytes("operand"));
            case ConditionSubject.Amount:
                var amount = reader.LongBytes("amount");
                reader.Require(DecimalText.TryParse(amount, out _), "a numeric condition's operand is not a number");
                return Condition.OnAmount(table, key, comparison, amount);
            case ConditionSubject.Column:
                var column = reader.ReadColumn();
                return Condition.OnColumn(table, key, column, comparison, reader.LongBytes("operand"));
            case ConditionSubject.ColumnOr:
                var named = reader.ReadColumn();
                var operand = reader.LongBytes("operand");
                var missing = reader.LongBytes("what is missing");
                reader.Require(missing.Length > 0, "the default for a missing column is empty");
                return Condition.OnColumn(table, key, named, comparison, operand, missing);
            case ConditionSubject.RevisionIn:
                reader.Require(
                    comparison <= Comparison.NotEqual,
                    "a list of revisions can be compared only for equality"
                );
                var revisions = reader.Slice(8u * reader.U8("revision count"), "revisions").ToArray();
                return new Condition(table, key, subject, comparison, revisions, Number: 0, Column: null);
            default:
                // This throws, so the return is never reached.
                reader.Require(false, "subject is unknown");
                return null!;
        }
    }
}
