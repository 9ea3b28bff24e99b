using System.Collections.Immutable;

namespace RaftCluster.StateMachine;

/// <summary>
/// The idempotency key and the fences that wrap a transaction. They are checked in this order, before it runs.
/// <code>
/// envelope = flags:u8 (1 a key follows, 2 a key and an attempt follow),
///         [key length:u16, key, request hash:16 bytes (big-endian), kept for in ms:i64, kept at most:u32],
///         [has original:u8, [key length:u16, key, hash:16 bytes], first tried at:i64, marker delta:i8],
///         count:u8, (lock name length:u16, lock name, fence:i64) × count
/// </code>
/// "Kept for" and "kept at most" limit the age and the number of stored outcomes. They travel in the entry, so that
/// every replica evicts the same ones.
/// The wrapped transaction follows, starting with its kind and without a length prefix.
/// </summary>
/// <param name="Key">The idempotency key under which the outcome is stored; null for none.</param>
public sealed record TransactionEnvelope(IdempotencyOptions? Key, ImmutableArray<Fence> Fences)
{
    public const int MaximumFences = byte.MaxValue;

    private const byte WithKey = 1;
    private const byte WithAttempt = 2;

    /// <summary>
    /// "First tried at" of <see cref="SiteAttempt.IsUnmarked"/>. Nodes of 0.8.0 take it for a marked retry that is too
    /// young to be in doubt, and so reach the same outcome.
    /// </summary>
    private const long Unmarked = long.MaxValue;

    internal static void Write(ByteWriter writer, IdempotencyOptions? key, ReadOnlySpan<Fence> fences)
    {
        var attempt = key?.Attempt ?? default;
        writer.U8(
            key is null ? default
            : attempt == default ? WithKey
            : WithAttempt
        );
        if (key is not null)
        {
            Expect.That(key.Key.Length >= 1, "an idempotency key must be within its limits");
            Expect.That(
                key.KeepForMs >= 1 && key.KeepAtMost >= 1,
                "the retention time and count of idempotency keys must be positive"
            );
            writer.Text(key.Key, IdempotencyOptions.MaximumKeyLength, "an idempotency key must be within its limits");
            writer.Hash(key.RequestHash);
            writer.I64(key.KeepForMs);
            writer.U32((uint)key.KeepAtMost);
        }

        if (attempt != default)
        {
            writer.Flag(attempt.Original is not null);
            attempt.Original?.Write(writer);
            writer.I64(attempt.IsUnmarked ? Unmarked : attempt.FirstTriedAt);
            writer.U8(unchecked((byte)attempt.MarkerDelta));
        }

        Expect.That(fences.Length <= MaximumFences, "a transaction's fences must be within their limit");
        writer.U8((byte)fences.Length);
        foreach (var fence in fences)
        {
            Expect.That(
                fence.Lock.Length >= 1 && fence.Number >= 1,
                "a fencing token must have a lock name and a positive number"
            );
            writer.Text(fence.Lock, FieldLimits.MaximumKeyLength, "a lock's name must be within its limits");
            writer.I64(fence.Number);
        }
    }

    internal static TransactionEnvelope Read(scoped ref SpanReader reader)
    {
        var flags = reader.U8("frame flags");
        reader.Require(flags <= WithAttempt, "frame flags are unknown");
        var key = flags >= WithKey ? ReadKey(ref reader) : null;
        key = flags == WithAttempt ? key! with { Attempt = ReadAttempt(ref reader) } : key;
        var count = reader.U8("fence count");
        var fences = ImmutableArray.CreateBuilder<Fence>(count);
        for (var i = 0; i < count; i++)
        {
            var name = reader.Text(FieldLimits.MaximumKeyLength, "lock name");
            var number = reader.I64("fence");
            reader.Require(name.Length >= 1 && number >= 1, "a fencing token lacks a lock name or a positive number");
            fences.Add(new Fence(name, number));
        }

        return new TransactionEnvelope(key, fences.MoveToImmutable());
    }

    private static SiteAttempt ReadAttempt(scoped ref SpanReader reader)
    {
        var attempt = new SiteAttempt(
            reader.Flag("has original") ? ClientRequest.Read(ref reader) : null,
            reader.I64("first tried at"),
            unchecked((sbyte)reader.U8("marker delta"))
        );
        return attempt.FirstTriedAt == Unmarked ? attempt with { FirstTriedAt = 0, IsUnmarked = true } : attempt;
    }

    private static IdempotencyOptions ReadKey(scoped ref SpanReader reader)
    {
        var key = reader.Text(IdempotencyOptions.MaximumKeyLength, "idempotency key");
        var hash = reader.Hash("request hash");
        var keepFor = reader.I64("kept for");
        var keepAtMost = reader.U32("kept at most");
        reader.Require(key.Length >= 1, "idempotency key is empty");
        reader.Require(
            keepFor >= 1 && keepAtMost is >= 1 and <= int.MaxValue,
            "the retention time or count of idempotency keys is out of range"
        );
        return new IdempotencyOptions(key, hash, keepFor, (int)keepAtMost);
    }
}
