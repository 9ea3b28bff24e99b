using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>A key that was replaced, and still signs until a time.</summary>
internal sealed record RetiredKey(byte[] Key, DateTimeOffset Until)
{
    /// <summary>Keeps the key out of logs.</summary>
    public override string ToString() => nameof(RetiredKey);
}

/// <summary>
/// The signing keys and custom headers of a subscription's webhook. They are stored outside the rows, so that no client
/// can read them.
/// </summary>
/// <param name="FormerKey">The key before it; null for none.</param>
/// <param name="Headers">The user's own headers.</param>
internal sealed record PushSecrets(
    byte[] Key,
    byte[]? FormerKey,
    DateTimeOffset FormerUntil,
    ImmutableArray<KeyValuePair<string, string>> Headers
)
{
    public const string Form = "whsec_ and 24 to 64 bytes in base64";

    private const string Prefix = "whsec_";

    /// <summary>Each key adds a signature to a header, and receivers limit the length of headers.</summary>
    private const int MaximumOlderKeys = 30;

    /// <summary>How long a replaced key continues to sign.</summary>
    private static readonly TimeSpan _overlap = TimeSpan.FromHours(24);

    /// <summary>The keys before <see cref="FormerKey"/> that may still sign, newest first; null for none.</summary>
    public IReadOnlyList<RetiredKey>? OlderKeys { get; init; }

    public static byte[] NewKey() => RandomNumberGenerator.GetBytes(32);

    /// <summary>Formats a key as Standard Webhooks does.</summary>
    public static string FormatKey(byte[] key) => Prefix + Convert.ToBase64String(key);

    /// <summary>Reads what <see cref="FormatKey"/> writes; null when it is something else.</summary>
    public static byte[]? ParseKey(string secret)
    {
        var key = new byte[64];
        return
            secret.StartsWith(Prefix, StringComparison.Ordinal)
            && Convert.TryFromBase64String(secret[Prefix.Length..], key, out var length)
            && length >= 24
            ? key[..length]
            : null;
    }

    /// <summary>Says why <see cref="ParseKey"/> has rejected a secret.</summary>
    public static string FaultOf(string secret)
    {
        if (!secret.StartsWith(Prefix, StringComparison.Ordinal))
        {
            return $"it does not begin with {Prefix}";
        }

        var text = secret[Prefix.Length..];
        return Convert.TryFromBase64String(text, new byte[text.Length], out var length)
            ? $"it has {length} bytes"
            : Base64Fault.Of(text);
    }

    /// <summary>Reads a subscription's secrets; null when it has none.</summary>
    public static PushSecrets? Read(IRowReader rows, string name) =>
        rows.ProgressOf(name, ProgressPart.Secrets) is { } record
            ? JsonSerializer.Deserialize(record.Content.Span, SubscriptionJson.Default.PushSecrets)
            : null;

    /// <summary>Rotates to a new key. The current one keeps signing while receivers change over.</summary>
    public PushSecrets With(byte[] key, DateTimeOffset now)
    {
        if (key.AsSpan().SequenceEqual(Key))
        {
            return this;
        }

        var older = RetiredAt(now).Take(MaximumOlderKeys).ToList();
        return new PushSecrets(key, Key, now + _overlap, Headers) { OlderKeys = older.Count > 0 ? older : null };
    }

    /// <summary>The keys that sign at a time, newest first.</summary>
    public byte[][] KeysAt(DateTimeOffset now) => [Key, .. RetiredAt(now).Select(static retired => retired.Key)];

    public byte[] ToArray() => JsonSerializer.SerializeToUtf8Bytes(this, SubscriptionJson.Default.PushSecrets);

    /// <summary>Keeps the secrets out of logs.</summary>
    public override string ToString() => nameof(PushSecrets);

    /// <summary>The replaced keys that still sign at a time, newest first.</summary>
    private IEnumerable<RetiredKey> RetiredAt(DateTimeOffset now)
    {
        RetiredKey[] former = FormerKey is null ? [] : [new RetiredKey(FormerKey, FormerUntil)];
        return former.Concat(OlderKeys ?? []).Where(retired => now < retired.Until);
    }
}
