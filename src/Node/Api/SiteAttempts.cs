using System.Globalization;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Identity;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Adds to a write's idempotency key what the state machine needs to recognize it at another site.</summary>
internal static class SiteAttempts
{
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

    /// <summary>Reads <c>true; age=MS</c>. A retry without a valid age may be of any age.</summary>
    private static long FirstTriedAt(RequestContext request)
    {
        if (!IsRetry(request))
        {
            return 0;
        }

        using var rows = request.ReadRows();
        if (OwnSite.Read(rows) is null)
        {
            return 0;
        }

        const string Age = "age=";
        var age = Array.Find(
            request.Repeat!.Split(';', StringSplitOptions.TrimEntries),
            static part => part.StartsWith(Age, StringComparison.OrdinalIgnoreCase)
        );
        var now = UnixTime.ToMicroseconds(request.Node.Consensus.Clock.GetUtcNow());
        return uint.TryParse(age?[Age.Length..], NumberStyles.None, CultureInfo.InvariantCulture, out var ms)
            ? Math.Max(1, now - (ms * TimeSpan.MicrosecondsPerMillisecond))
            : 1;
    }
}
