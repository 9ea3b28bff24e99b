using System.Buffers.Text;
using System.Text;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine;

/// <summary>The most that one operation can add to a row.</summary>
/// <param name="Key">The row's key; empty if it is generated.</param>
/// <param name="Bytes">The length of what is written.</param>
/// <param name="Replaces">Whether that takes the place of the row's value.</param>
public readonly record struct RowGrowth(string Table, ReadOnlyMemory<byte> Key, long Bytes, bool Replaces)
{
    // About what a lock's row has beside its texts.
    private const int LockOverhead = 128;
    private const int GuardOverhead = 32;

    /// <summary>The growth of each row that a transaction may write, in either branch.</summary>
    /// <param name="transaction">What <see cref="EntryCodec"/> encoded, without a frame.</param>
    public static IEnumerable<RowGrowth> Of(ReadOnlySpan<byte> transaction) =>
        Of(Growth.OperationsOf(EntryReader.ReadStandalone(transaction)));

    /// <summary>The growth of each row that some operations write. Uploads, which merge, are left out.</summary>
    public static IEnumerable<RowGrowth> Of(IEnumerable<Operation> operations) =>
        operations.Select(OfOne).OfType<RowGrowth>();

    /// <summary>By how many bytes of keys and values it can enlarge its table.</summary>
    public long Over(IRowReader rows) =>
        !Key.IsEmpty && rows.Get(Table, Key.Span, rows.Position.Revision) is { } row
            ? Math.Max(0, Bytes - (Replaces ? row.Value.Length : 0))
            : Key.Length + Bytes;

    private static RowGrowth? OfOne(Operation operation) =>
        operation switch
        {
            Operation.Put put => new(put.Table, put.Key, put.Value.Length, Replaces: true),
            Operation.Rewrite rewrite => new(rewrite.Table, rewrite.Key, rewrite.Value?.Length ?? 0, Replaces: true),
            Operation.Append append => new(append.Table, append.Key, append.Value.Length, Replaces: false),
            Operation.Patch patch => new(patch.Table, patch.Key, patch.Value.Length, Replaces: false),
            Operation.Add add => new(
                add.Table,
                add.Key,
                (add.Column?.Length ?? 0) + WrittenOutLength(add.Amount.Span),
                Replaces: false
            ),
            Operation.MergeRow merge => new(merge.Table, merge.Touches()[0].Start, merge.Record.Length, Replaces: true),
            Operation.AcquireLock acquire => new(
                acquire.Table,
                Encoding.UTF8.GetBytes(acquire.Name),
                LockOverhead + Encoding.UTF8.GetByteCount(acquire.Owner) + acquire.Guards.Sum(LengthOf),
                Replaces: false
            ),
            _ => null,
        };

    private static int LengthOf(Guard guard) =>
        GuardOverhead + guard.Table.Length + Encoding.UTF8.GetByteCount(guard.Prefix);

    // A sum is stored without an exponent.
    private static long WrittenOutLength(ReadOnlySpan<byte> number)
    {
        var at = number.IndexOfAny((byte)'e', (byte)'E');
        return at >= 0 && Utf8Parser.TryParse(number[(at + 1)..], out int exponent, out _)
            ? number.Length + Math.Min(Math.Abs((long)exponent), DecimalText.MaximumDigits)
            : number.Length;
    }
}
