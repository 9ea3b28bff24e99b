using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http;

/// <summary>
/// The fingerprint that distinguishes two requests with the same idempotency key: the first 16 bytes of the SHA-256 of
/// everything that determines what a write does. The timeout, the durability and the like are left out, so that a retry
/// may change them. The hash is cryptographic, because a colliding request would get the other one's outcome.
/// <code>
/// method, path (decoded), parameters (name, value; without those that replace headers),
/// precondition (its kind and revisions), content type, body; each with its length in front
/// </code>
/// </summary>
internal static class RequestHash
{
    public static Hash128 Of(Call call, ReadOnlySpan<byte> body)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        Append(hash, call.Method);
        Append(hash, PercentEncoding.Decode(call.Target.Path) ?? Encoding.UTF8.GetBytes(call.Target.Path));
        foreach (var (name, value) in call.HashedParameters)
        {
            Append(hash, name);
            Append(hash, value);
        }

        var when = call.Options.When;
        Append(hash, when.Kind.ToString());
        foreach (var revision in when.Revisions)
        {
            AppendNumber(hash, revision);
        }

        Append(hash, call.Request.ContentType ?? "");
        Append(hash, body);
        return Finish(hash);
    }

    /// <summary>
    /// The hash of the context of a resolution, and of the bounds that are empty or binary; null without those. Stored
    /// outcomes depend on <see cref="Of"/>, which lacks them: see <see cref="Api.RequestVariants"/>.
    /// </summary>
    public static Hash128? OfVariant(Call call)
    {
        if (call.Options.IdempotencyKey is null)
        {
            return null;
        }

        var context = call.Options.Replicas?.Resolve;
        // A binary value is hashed as an empty one. The handler has consumed it, so the query is read again.
        QueryParameters query = default;
        if (Array.Exists(call.HashedParameters, static parameter => parameter.Value.Length == 0))
        {
            _ = QueryParameters.Read(call.Target.Query, out query);
        }

        var binary = query.Binary();
        if (context is null && binary.Length == 0)
        {
            // An empty bound is a variant too, or its outcome would pass for that of any binary one.
            return query.HasEmptyKey() ? default(Hash128) : null;
        }

        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        Append(hash, context ?? "");
        foreach (var (name, bytes) in binary)
        {
            Append(hash, name);
            Append(hash, bytes);
        }

        return Finish(hash);
    }

    private static Hash128 Finish(IncrementalHash hash)
    {
        Span<byte> sum = stackalloc byte[SHA256.HashSizeInBytes];
        _ = hash.GetCurrentHash(sum);
        return Hash128.Read(sum[..Hash128.Length]);
    }

    private static void Append(IncrementalHash hash, string text) => Append(hash, Encoding.UTF8.GetBytes(text));

    private static void Append(IncrementalHash hash, ReadOnlySpan<byte> part)
    {
        AppendNumber(hash, part.Length);
        hash.AppendData(part);
    }

    private static void AppendNumber(IncrementalHash hash, long number)
    {
        Span<byte> bytes = stackalloc byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, number);
        hash.AppendData(bytes);
    }
}
