using System.Buffers.Text;
using System.Text;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine;

/// <summary>
/// An estimate of the bytes that one operation can add to a row. Before a write is proposed, the node checks it against
/// the caller's limit on stored bytes.
/// </summary>
/// <param name="Key">The row's key; empty if it is generated.</param>
/// <param name="Bytes">The length of what is written.</param>
/// <param name="Replaces">True if it replaces the value, as a put does; false if it adds to it.</param>
public readonly record struct RowGrowth(string Table, ReadOnlyMemory<byte> Key, long Bytes, bool Replaces)
{
    // The approximate bytes of a lock's row besides its owner and guards, and of each guard besides its two names.
    private const int LockOverhead = 128;
    private const int GuardOverhead = 32;

    /// <summary>The growth of each row that a transaction may write, in either branch.</summary>
    /// <param name="transaction">What <see cref="EntryCodec"/> encoded, without an envelope.</param>
    public static IEnumerable<RowGrowth> Of(ReadOnlySpan<byte> transaction) =>
        Of(Growth.OperationsOf(EntryReader.ReadStandalone(transaction)));

    /// <summary>The growth of each row that some operations write. Uploads, which merge, are left out.</summary>
    public static IEnumerable<RowGrowth> Of(IEnumerable<Operation> operations) =>
        operations.Select(OfOne).OfType<RowGrowth>();

    /// <summary>
    /// The bytes by which the table can grow, given its current rows. For example, a put of 100 bytes over a value of
    /// 70 adds 30. A new row adds its key too.
    /// </summary>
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
                (add.Column?.Length ?? 0) + WrittenOutLength(add.Amount.Span) + add.NewRow.Length,
                Replaces: false
            ),
            // MergeRow has its key only inside its record. Touches() extracts it.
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

    // The length of a number in plain digits. A sum is stored that way, so adding "1e30" takes about 30 bytes more.
    private static long WrittenOutLength(ReadOnlySpan<byte> number)
    {
        var at = number.IndexOfAny((byte)'e', (byte)'E');
        return at >= 0 && Utf8Parser.TryParse(number[(at + 1)..], out int exponent, out _)
            ? number.Length + Math.Min(Math.Abs((long)exponent), DecimalText.MaximumDigits)
            : number.Length;
    }
}
