using System.Globalization;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Adds to a write's idempotency key what the state machine needs to recognize it at another site, or to tell that the
/// outcome of an earlier attempt may have been evicted.
/// </summary>
internal static class SiteAttempts
{
    private const string Age = "age=";

    /// <summary>Like <see cref="Proposals.KeyOf"/>, with the <see cref="SiteAttempt"/>.</summary>
    /// <param name="original">What a forwarding site has rewritten; null if it has passed on the hash.</param>
    public static IdempotencyOptions? KeyOf(
        RequestContext request,
        string name,
        Hash128 hash,
        ClientRequest? original = null
    )
    {
        var key = Proposals.KeyOf(request, name, hash);
        var firstTriedAt = FirstTriedAt(request);
        var isUnmarked = firstTriedAt == 0 && request.Node.Sites.Sessions.Self is not null;
        if (key is null || (firstTriedAt == 0 && !isUnmarked && !request.IsFromSite))
        {
            return key;
        }

        // A site sends the key in its caller's namespace, which is then put into that of the site's token.
        original = request.IsFromSite ? original ?? new(name, hash) : null;
        var attempt = new SiteAttempt(original == key.Request ? null : original, firstTriedAt);
        return key with { Attempt = attempt with { IsUnmarked = isUnmarked } };
    }

    /// <summary>Whether the client reports that an earlier attempt may have been applied.</summary>
    public static bool IsRetry(RequestContext request) =>
        request.Repeat?.StartsWith("true", StringComparison.OrdinalIgnoreCase) == true;

    /// <summary>
    /// The <c>Idempotency-Repeat</c> for the node to which a request is forwarded now. Its age includes the time at
    /// this node, and this node's own retry is marked like a client's.
    /// </summary>
    public static string? RepeatToForward(RequestContext request)
    {
        if (request.TimeAtNode is null || AgeOf(request) is not { } age)
        {
            return request.Repeat;
        }

        var others = IsRetry(request) ? PartsOf(request).Skip(1).Where(static part => !IsAge(part)) : ["same-key"];
        return string.Join("; ", others.Prepend(FormattableString.Invariant($"true; {Age}{age}")));
    }

    private static long FirstTriedAt(RequestContext request) =>
        AgeOf(request) is { } age
            ? Math.Max(
                1,
                UnixTime.ToMicroseconds(request.Node.Consensus.Clock.GetUtcNow())
                    - (age * TimeSpan.MicrosecondsPerMillisecond)
            )
        : IsRetry(request) ? 1
        : 0;

    /// <summary>
    /// The milliseconds since the first attempt began. Null if this is the first, and for a retry without a valid
    /// <c>age=MS</c>, which may be of any age.
    /// </summary>
    private static long? AgeOf(RequestContext request)
    {
        var atNode = (long?)request.TimeAtNode?.TotalMilliseconds;
        if (!IsRetry(request))
        {
            return request.HasOpenAttempt ? atNode : null;
        }

        var age = Array.Find(PartsOf(request), IsAge);
        return uint.TryParse(age?[Age.Length..], NumberStyles.None, CultureInfo.InvariantCulture, out var ms)
            ? ms + (atNode ?? 0)
            : null;
    }

    private static string[] PartsOf(RequestContext request) =>
        request.Repeat!.Split(';', StringSplitOptions.TrimEntries);

    private static bool IsAge(string part) => part.StartsWith(Age, StringComparison.OrdinalIgnoreCase);
}
