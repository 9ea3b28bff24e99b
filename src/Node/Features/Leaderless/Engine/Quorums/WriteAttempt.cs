using System.IO.Hashing;
using System.Text;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Identifies one attempt of a write that its client may retry, so that replicas can order the attempts. See
/// <see cref="AttemptLog"/>.
/// </summary>
/// <param name="WriteId">The id that all attempts of the write share.</param>
/// <param name="AgeMs">How long after the first attempt this one was sent; 0 for the first.</param>
internal readonly record struct WriteAttempt(ulong WriteId, long AgeMs)
{
    private const int Length = sizeof(ulong) + sizeof(long);

    /// <summary>
    /// Identifies a request's attempt. Returns null if it can't be ordered among the others: the request has no
    /// idempotency key, or is a retry without an age.
    /// </summary>
    public static WriteAttempt? Of(long table, byte[] key, string? idempotencyKey, RetryInfo? retry)
    {
        if (idempotencyKey is null || retry is { MayBeRetry: true, AgeMs: null })
        {
            return null;
        }

        // The id is a hash of the table's id, the row's key and the idempotency key. Each seeds the next hash.
        var row = (long)XxHash3.HashToUInt64(key, table);
        var write = XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(idempotencyKey), row);
        // The age 0 is reserved for the first attempt.
        return new WriteAttempt(write, retry?.AgeMs is { } age ? Math.Max(age, 1) : 0);
    }

    /// <summary>
    /// Reads what <see cref="Encode"/> wrote; null if there are too few bytes, as in a read that belongs to no write.
    /// </summary>
    public static WriteAttempt? Read(ReadOnlySpan<byte> bytes) =>
        bytes.Length < Length
            ? null
            : new WriteAttempt(BitConverter.ToUInt64(bytes), BitConverter.ToInt64(bytes[sizeof(ulong)..]));

    /// <summary>Encodes the attempt: <c>write:u64, age:i64</c>.</summary>
    public byte[] Encode()
    {
        var bytes = new byte[Length];
        _ = BitConverter.TryWriteBytes(bytes, WriteId);
        _ = BitConverter.TryWriteBytes(bytes.AsSpan(sizeof(ulong)), AgeMs);
        return bytes;
    }
}
