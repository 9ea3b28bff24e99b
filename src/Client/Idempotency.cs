namespace RaftCluster.Client;

/// <summary>
/// Selects a write's <c>Idempotency-Key</c>. The cluster stores its first response under that key, so a write with an
/// unknown outcome can be retried at any node and is still applied only once.
/// </summary>
public readonly record struct Idempotency
{
    /// <summary>The maximum length of a key, in characters.</summary>
    public const int LongestKey = 128;

    private readonly string? _key;
    private readonly bool _off;

    private Idempotency(string? key, bool off)
    {
        _key = key;
        _off = off;
    }

    /// <summary>
    /// The client generates a key for each call, unless <see cref="RaftClusterOptions.Idempotent"/> is off.
    /// </summary>
    public static Idempotency Automatic => default;

    /// <summary>No key: a write whose outcome is unknown is never sent again.</summary>
    public static Idempotency None => new(key: null, off: true);

    /// <summary>
    /// Uses the given key, for a write that must be applied once even if this process dies and another retries it.
    /// </summary>
    /// <param name="key">1 to 128 printable ASCII characters.</param>
    /// <exception cref="ArgumentException">The key is empty, too long, or has other characters.</exception>
    public static Idempotency Key(string key)
    {
        ArgumentException.ThrowIfNullOrEmpty(key);
        if (key.Length > LongestKey)
        {
            throw new ArgumentException(
                $"An idempotency key must have at most {LongestKey} characters: this one has {key.Length}.",
                nameof(key)
            );
        }

        return key.AsSpan().ContainsAnyExceptInRange('!', '~')
            ? throw new ArgumentException(
                "An idempotency key must consist of printable ASCII characters without spaces.",
                nameof(key)
            )
            : new Idempotency(key, off: false);
    }

    /// <summary>
    /// Like <see cref="Key"/>, with the promise that no earlier call has used the key. A table without a leader does
    /// not store keys, and so can't recognize a repeated call. It therefore adds to a sum only under a new key.
    /// </summary>
    /// <inheritdoc cref="Key"/>
    public static Idempotency NewKey(string key) => Key(key) with { IsNew = true };

    internal bool IsGiven => _key is not null;

    /// <summary>Whether another call may have used the key.</summary>
    internal bool MayBeUsed => IsGiven && !IsNew;

    private bool IsNew { get; init; }

    /// <summary>
    /// The key to send: the given one, or else a new one if the client generates keys (<paramref
    /// name="automatically"/>) and this is not <see cref="None"/>. Otherwise null.
    /// </summary>
    internal string? KeyOf(bool automatically) =>
        _key ?? (automatically && !_off ? Guid.CreateVersion7().ToString("N") : null);
}
