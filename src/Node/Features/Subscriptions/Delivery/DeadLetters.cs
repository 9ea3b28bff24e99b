using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Json;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// A subscription's event whose last attempt has failed. It is stored until it is replayed or discarded.
/// </summary>
/// <param name="Time">The time of the change, in microseconds since 1970 (UTC).</param>
/// <param name="Lane">Its lane. Events of one lane are delivered in order.</param>
/// <param name="Bytes">The length of its change's JSON.</param>
/// <param name="At">When it became a dead letter.</param>
internal sealed record DeadLetter(
    long Revision,
    long Position,
    long Time,
    ulong Lane,
    int Bytes,
    DateTimeOffset At,
    int Attempts,
    string Why
)
{
    public EventPosition ToPosition() => new(Revision, Position);

    /// <summary>The metadata for delivering it again. A letter records only the time and the lane.</summary>
    public EventMetadata ToMetadata() => new(Time, Op: "", Table: "", Key: [], Site: null, Lane);
}

/// <summary>
/// Reads and writes the rows of <see cref="SystemTables.Dead"/>. A dead letter has one row for its metadata, under
/// <c>NAME/letters/POSITION</c>. Its change may be too long for one row, so it is stored in pieces, under
/// <c>NAME/changes/POSITION/NUMBER</c>.
/// </summary>
internal static class DeadLetters
{
    public const int MaxCount = 10_000;

    public const long MaxBytes = 256L << 20;

    /// <summary>The longest piece of a change.</summary>
    public const int PieceBytes = 1 << 20;

    /// <summary>A subscription's letters in the order of their changes.</summary>
    public static IEnumerable<DeadLetter> Read(IRowReader rows, string name, EventPosition from = default)
    {
        var keys = RangeOf($"{name}/letters/") with { Start = LetterKey(name, from) };
        return rows.Range(SystemTables.Dead, keys, rows.Position.Revision)
            .Select(static row => JsonSerializer.Deserialize(row.Value.Span, SubscriptionJson.Default.DeadLetter)!);
    }

    /// <summary>The letter of an event; null when it has none.</summary>
    public static DeadLetter? Find(IRowReader rows, string name, EventPosition position) =>
        rows.Get(SystemTables.Dead, LetterKey(name, position), rows.Position.Revision) is { } row
            ? JsonSerializer.Deserialize(row.Value.Span, SubscriptionJson.Default.DeadLetter)
            : null;

    /// <summary>Copies a letter's change.</summary>
    public static void ReadChange(IRowReader rows, string name, EventPosition position, IBufferWriter<byte> output)
    {
        foreach (var piece in rows.Range(SystemTables.Dead, RangeOf(PiecesOf(name, position)), rows.Position.Revision))
        {
            output.Write(piece.Value.Span);
        }
    }

    /// <summary>The operations that write a letter's change. They come before <see cref="Write"/>.</summary>
    public static IEnumerable<Operation.Put> WriteChange(string name, EventPosition position, byte[] change)
    {
        for (var at = 0; at < change.Length; at += PieceBytes)
        {
            var key = Encoding.UTF8.GetBytes($"{PiecesOf(name, position)}{at / PieceBytes:D4}");
            var piece = change.AsMemory(at, Math.Min(PieceBytes, change.Length - at));
            yield return new Operation.Put(SystemTables.Dead, key, piece, ContentType: null);
        }
    }

    public static Operation Write(string name, DeadLetter letter) =>
        new Operation.Put(
            SystemTables.Dead,
            LetterKey(name, letter.ToPosition()),
            JsonSerializer.SerializeToUtf8Bytes(letter, SubscriptionJson.Default.DeadLetter),
            SystemTables.ContentType
        );

    public static Operation[] Remove(string name, EventPosition position) =>
        [new Operation.Delete(SystemTables.Dead, LetterKey(name, position)), RemoveRange(PiecesOf(name, position))];

    public static Operation RemoveAll(string name) => RemoveRange($"{name}/");

    private static Operation.DeleteRange RemoveRange(string prefix)
    {
        var keys = RangeOf(prefix);
        return new Operation.DeleteRange(SystemTables.Dead, keys.Start, keys.End);
    }

    private static KeyRange RangeOf(string prefix) => KeyRange.Prefix(Encoding.UTF8.GetBytes(prefix));

    private static byte[] LetterKey(string name, EventPosition position) =>
        Encoding.UTF8.GetBytes($"{name}/letters/{Format(position)}");

    private static string PiecesOf(string name, EventPosition position) => $"{name}/changes/{Format(position)}/";

    /// <summary>Pads the numbers with zeros, so that the keys sort in the order of the events.</summary>
    private static string Format(EventPosition position) =>
        string.Create(CultureInfo.InvariantCulture, $"{position.Revision:D19}-{position.Position:D12}");
}
