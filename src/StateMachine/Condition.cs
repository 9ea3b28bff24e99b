using System.Buffers.Binary;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine;

/// <summary>The property of a row that a <see cref="Condition"/> tests.</summary>
public enum ConditionSubject : byte
{
    /// <summary>The revision of the row's last change; 0 when there is no row.</summary>
    Revision = 1,

    /// <summary>How often the row was written since it was created; 0 when there is no row.</summary>
    Version = 2,

    /// <summary>The revision that created the row; 0 when there is no row.</summary>
    Created = 3,

    /// <summary>
    /// The value's bytes, compared byte by byte; without a row nothing but <see cref="Comparison.NotEqual"/> holds.
    /// </summary>
    Value = 4,

    /// <summary>1 when there is a row, 0 when there is none.</summary>
    Exists = 5,

    /// <summary>
    /// A member of the row's JSON object; null when the row, the object or the member is missing. Numbers compare
    /// exactly, strings by their UTF-8 bytes, and false is less than true. Arrays, objects, nulls and values of
    /// different types have no order, and can only be tested for equality.
    /// </summary>
    Column = 6,

    /// <summary>
    /// Whether the row's revision is in a list; false when there is no row. Supports only equal and not equal.
    /// </summary>
    RevisionIn = 7,

    /// <summary>
    /// Like <see cref="Column"/>, but a missing member counts as <see cref="Condition.Missing"/>. That is the value
    /// which readers see in rows that are older than the column.
    /// </summary>
    ColumnOr = 8,

    /// <summary>
    /// The value as a decimal number, compared exactly. Without a row it is 0, as it is for
    /// <see cref="Operation.Add"/>; a value that is not a number equals nothing, and has no order.
    /// </summary>
    Amount = 9,

    /// <summary>The lease that the row is on; 0 for none, and when there is no row.</summary>
    Lease = 10,
}

public enum Comparison : byte
{
    Equal = 1,

    NotEqual = 2,

    Less = 3,

    LessOrEqual = 4,

    Greater = 5,

    GreaterOrEqual = 6,

    /// <summary>The value equals an element of the operand.</summary>
    In = 7,

    /// <summary>The value is a string that starts with the operand.</summary>
    Prefix = 8,

    /// <summary>The value is an array, and one of its elements equals the operand.</summary>
    Contains = 9,
}

/// <summary>Something that must be true of one row when a transaction is applied.</summary>
/// <param name="Key">The row's key, or the first key of a range.</param>
/// <param name="Operand">
/// For a value its bytes, for an amount a number as JSON writes it, for a column JSON text, for several revisions 8
/// bytes each (little-endian); otherwise empty.
/// </param>
/// <param name="Number">For the subjects that are numbers; otherwise 0.</param>
/// <param name="Column">For a column, its name; otherwise null.</param>
public sealed record Condition(
    string Table,
    ReadOnlyMemory<byte> Key,
    ConditionSubject Subject,
    Comparison Comparison,
    ReadOnlyMemory<byte> Operand,
    long Number,
    string? Column
)
{
    /// <summary>
    /// If set, the condition must hold for every row from <see cref="Key"/> up to this exclusive end (empty for no
    /// bound). An empty range is tested like an absent row. Null for a condition on one row.
    /// </summary>
    public ReadOnlyMemory<byte>? End { get; init; }

    /// <summary>
    /// For <see cref="ConditionSubject.ColumnOr"/>, the JSON text that a missing member counts as; otherwise empty.
    /// </summary>
    public ReadOnlyMemory<byte> Missing { get; init; }

    /// <summary>For a column, the stored values that count as missing, because reads hide them.</summary>
    public ValueKinds Hides { get; init; }

    /// <summary>Compares one of the row's numbers.</summary>
    public static Condition OnNumber(
        string table,
        ReadOnlyMemory<byte> key,
        ConditionSubject subject,
        Comparison comparison,
        long number
    ) => new(table, key, subject, comparison, Operand: default, number, Column: null);

    /// <summary>Compares the row's value.</summary>
    public static Condition OnValue(
        string table,
        ReadOnlyMemory<byte> key,
        Comparison comparison,
        ReadOnlyMemory<byte> value
    ) => new(table, key, ConditionSubject.Value, comparison, value, Number: 0, Column: null);

    /// <summary>Compares the row's value as a number.</summary>
    /// <param name="amount">A number as JSON writes it.</param>
    public static Condition OnAmount(
        string table,
        ReadOnlyMemory<byte> key,
        Comparison comparison,
        ReadOnlyMemory<byte> amount
    ) => new(table, key, ConditionSubject.Amount, comparison, amount, Number: 0, Column: null);

    /// <summary>Compares a member of the row's JSON object.</summary>
    /// <param name="missing">The value to assume if the row's object lacks the member; empty for null.</param>
    public static Condition OnColumn(
        string table,
        ReadOnlyMemory<byte> key,
        string column,
        Comparison comparison,
        ReadOnlyMemory<byte> json,
        ReadOnlyMemory<byte> missing = default
    ) =>
        new(
            table,
            key,
            missing.IsEmpty ? ConditionSubject.Column : ConditionSubject.ColumnOr,
            comparison,
            json,
            Number: 0,
            column
        )
        {
            Missing = missing,
        };

    /// <summary>
    /// The condition that accepts the rows which a precondition accepts; null for one that accepts all.
    /// </summary>
    public static Condition? From(string table, ReadOnlyMemory<byte> key, in Precondition when) =>
        when.Kind switch
        {
            PreconditionKind.None => null,
            PreconditionKind.Exists => OnNumber(table, key, ConditionSubject.Exists, Comparison.Equal, 1),
            PreconditionKind.Absent => OnNumber(table, key, ConditionSubject.Exists, Comparison.Equal, 0),
            PreconditionKind.RevisionIn => OnRevisions(table, key, Comparison.Equal, when.Revisions.AsSpan()),
            PreconditionKind.RevisionNotIn => OnRevisions(table, key, Comparison.NotEqual, when.Revisions.AsSpan()),
            _ => throw Expect.Unhandled(when.Kind),
        };

    private static Condition OnRevisions(
        string table,
        ReadOnlyMemory<byte> key,
        Comparison comparison,
        ReadOnlySpan<long> revisions
    )
    {
        var operand = new byte[sizeof(long) * revisions.Length];
        for (var i = 0; i < revisions.Length; i++)
        {
            BinaryPrimitives.WriteInt64LittleEndian(operand.AsSpan(sizeof(long) * i), revisions[i]);
        }

        return new(table, key, ConditionSubject.RevisionIn, comparison, operand, Number: 0, Column: null);
    }
}
