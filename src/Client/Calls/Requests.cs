using System.Net;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>
/// Builds a <see cref="Call"/> from the caller's read or write options, and parses response bodies. All parts of the
/// client's public API use it, and pass the call to <see cref="Dispatcher"/>, which sends and retries it.
/// </summary>
/// <param name="options">The client's options.</param>
/// <param name="session">The client's own session.</param>
/// <param name="user">In a view, the session of the calls that specify none.</param>
internal sealed class Requests(RaftClusterOptions options, SessionTracker session, ClientSession? user = null)
{
    // Keeps Uri from normalizing the path, which would change keys such as "a/../b".
    private static readonly UriCreationOptions _asWritten = new()
    {
        DangerousDisablePathAndQueryCanonicalization = true,
    };

    private static readonly string[] _tablePaths = ["/v1/tables/", "/v1/txn", "/v1/conflicts"];

    internal TimeSpan Timeout => Timeouts.Of(options.Patience);

    internal Requests For(ClientSession other) => new(options, session, other);

    internal bool ThrowsOnRejection(WriteOptions write) => write.ThrowOnRefusal ?? options.ThrowOnRefusal;

    /// <summary>Builds a read. The name is that of the operation in traces, and the target is path and query.</summary>
    internal Call Read(string name, string target, ReadOptions read, bool ofRows = false)
    {
        read = user is null ? read : read with { Session = read.Session ?? user };

        // A table's own default is requested by sending no header. It is treated as linearizable here.
        var consistency =
            read.Consistency ?? (read.UseTableConsistency ? Consistency.Linearizable : options.Consistency);

        // Linearizable is the node's default, so it is sent only if this read asks for it. The header would override
        // the read quorum of a table without a leader.
        var isNodeDefault = read.Consistency is null && consistency is Consistency.Linearizable;
        var isSessionRead = consistency is Consistency.Session;
        // A session read always sends its token. Another read sends one only to wait for changes from other sites.
        var waitsForSites = consistency is not Consistency.Local && read.Revision is null;
        var token = isSessionRead
            ? (read.Session?.Tracker ?? session).Token
            : (waitsForSites ? TokenOfOtherSites(read.Session, target) : null);
        return new Call(HttpMethod.Get, target)
        {
            Name = name,
            Headers = NonNullHeaders(
                ("Raft-Consistency", isNodeDefault ? null : WireNames.Of(consistency)),
                ("Raft-Max-Staleness", read.MaxStaleness is { } max ? WireNames.Of(max) : null),
                ("Raft-Fallback", read.NoFallback ? "fail" : null),
                ("Raft-R", read.R?.ToString()),
                ("Raft-Sloppy", BooleanText(read.Sloppy))
            ),
            Session = token,
            Tracker = read.Session?.Tracker,
            FollowsSession = isSessionRead && read.Session is null,
            MayDropSession = token is not null && (!isSessionRead || read.Session is not null),
            PrefersLeader = consistency is Consistency.Linearizable,
            ReadsRows = ofRows,
            // Such a response is at least as new as all that this client has seen at this site.
            AdvancesSession = consistency is Consistency.Linearizable or Consistency.Session,
            OnPartial = read.OnPartial,
            Timeout = read.Patience,
        };
    }

    /// <summary>Builds a write. The name is that of the operation in traces, such as <c>kv.put</c>.</summary>
    internal Call Write(string name, HttpMethod method, string target, ReadOnlyMemory<byte> body, WriteOptions write)
    {
        write = user is null ? write : write with { Session = write.Session ?? user };
        if (options.IdempotencyKeyOf is { } keyOf && write.Idempotency == Idempotency.Automatic)
        {
            write = write with { Idempotency = Idempotency.Key(keyOf($"{method.Method} {target}")) };
        }

        var headers = WriteHeaders(write);
        var grantSession = GrantSessionOf(write);
        var otherSitesToken = TokenOfOtherSites(write.Session, target);

        // RepeatsAfter is set if an earlier call, that long ago, may have made this same write. This call is then a
        // retry from its first attempt on, and is dated back to that call.
        var repeatsOtherCall = write.RepeatsAfter is not null;
        return new Call(method, target)
        {
            Name = name,
            Body = body,
            ContentType = HeaderText.OrNone(write.ContentType, "The content type"),
            Headers = [.. headers],
            // A fenced write carries the token of its grant, followed by the tokens of other sites. Without the grant's
            // token first, a node would reject a fence that comes with another site's token. So a fence that this
            // client was not granted is sent without the client's own token.
            Session = grantSession is not null
                ? SessionTracker.WithOtherSites(grantSession, otherSitesToken)
                : (write.Fences.IsDefaultOrEmpty || write.Session is not null ? otherSitesToken : null),
            Tracker = write.Session?.Tracker,
            MayDropSession = otherSitesToken is not null && write.Fences.IsDefaultOrEmpty,
            IsFenced = grantSession is not null,
            Owner = HolderOf(write),
            PrefersLeader = true,
            AdvancesSession = true,
            Timeout = write.Patience,
            IdempotencyKey = write.Idempotency.KeyOf(options.Idempotent),
            IsRepeat = IsRepeatAtFirst(method, target, write),
            RepeatsOtherCall = repeatsOtherCall,
            FirstTriedAt = TimestampAgo(write.RepeatsAfter ?? TimeSpan.Zero),
        };
    }

    /// <summary>The headers for a write's precondition, durability, fences, quorum and context.</summary>
    private static List<(string, string)> WriteHeaders(WriteOptions write)
    {
        var headers = new List<(string, string)>(2);
        if (write.When is { Header: { } condition, Value: { } value })
        {
            headers.Add((condition, value));
        }

        if (write.Durability is not Durability.Quorum)
        {
            headers.Add(("Raft-Durability", WireNames.Of(write.Durability)));
        }

        foreach (var fence in write.Fences.IsDefault ? [] : write.Fences)
        {
            headers.Add(("Raft-Fence", Header(fence)));
        }

        headers.AddRange(
            NonNullHeaders(
                ("Raft-W", write.W?.ToString()),
                ("Raft-Sloppy", BooleanText(write.Sloppy)),
                ("Raft-Resolve", HeaderText.OrNone(write.Resolve, "The context"))
            )
        );
        return headers;
    }

    /// <summary>The user to whom this client has given one of a write's fences. A view has its own user.</summary>
    private CallOwner? HolderOf(WriteOptions write) =>
        user is null && !write.Fences.IsDefaultOrEmpty
            ? write.Fences.FirstOrDefault(fence => fence.Grant?.Client == session).Grant?.Owner
            : null;

    /// <summary>
    /// The session token with which one of a write's fences was granted; null for none. The write carries it, so that a
    /// restored cluster, which reuses fence numbers, rejects the write.
    /// </summary>
    private string? GrantSessionOf(WriteOptions write)
    {
        foreach (var fence in write.Fences.IsDefault ? [] : write.Fences)
        {
            // Only grants to this client count, which a grant identifies by the client's session tracker. Another
            // client may have its lock from another site, whose session tokens this cluster would reject.
            if (fence.Grant is { Session: { } token } grant && grant.Client == session)
            {
                return token;
            }
        }

        return null;
    }

    /// <summary>
    /// Returns the session token that makes a node wait until it has the changes which the session has seen at other
    /// sites; null if none is needed. Only tables are shared between sites, so calls about anything else need none. A
    /// <see cref="ClientSession"/> may have been used at any site, so its token is always sent.
    /// </summary>
    private string? TokenOfOtherSites(ClientSession? specified, string target)
    {
        var token = specified is null ? session.TokenOfOtherSites : specified.Token;
        return token is not null && Array.Exists(_tablePaths, root => target.StartsWith(root, StringComparison.Ordinal))
            ? token
            : null;
    }

    private long TimestampAgo(TimeSpan age) =>
        options.Time.GetTimestamp()
        - (long)(Math.Clamp(age.TotalSeconds, 0, int.MaxValue) * options.Time.TimestampFrequency);

    /// <summary>
    /// The value of <c>Idempotency-Repeat</c>; null for no header. A table without a leader stores no idempotency keys,
    /// so the client tells it whether this is a retry, how many milliseconds ago the first attempt started, and whether
    /// all attempts had the same key. For example: <c>true; age=1500; same-key</c>.
    /// </summary>
    internal static string? RepeatOf(Call call, TimeProvider time) =>
        call switch
        {
            { IsRepeat: null } => null,
            { IsRepeat: false } => "false",
            { FirstTriedAt: { } first } => FormattableString.Invariant(
                $"true; age={(long)Math.Ceiling(time.GetElapsedTime(first).TotalMilliseconds)}"
            ) + (call.RepeatsOtherCall ? "" : "; same-key"),
            _ => "true",
        };

    /// <summary>
    /// What a call's first attempt tells the node: true for "this is a retry", false for "this is none", and null for
    /// no header. "None" matters only for a write that could add to a sum twice in a table without a leader: a patch,
    /// a transaction, or a write with a context (<c>Resolve</c>).
    /// </summary>
    private static bool? IsRepeatAtFirst(HttpMethod method, string target, WriteOptions write)
    {
        if (write.RepeatsAfter is not null)
        {
            return true;
        }

        var mayAddToSum = method == HttpMethod.Patch || target == "/v1/txn" || write.Resolve is not null;

        // If the caller has supplied the idempotency key, an earlier call may have used it.
        var isCertainlyFirst = !write.Idempotency.MayBeUsed;
        return mayAddToSum && isCertainlyFirst ? false : null;
    }

    /// <summary>
    /// Creates a fence that remembers the session token of its grant: see <see cref="GrantSessionOf"/>.
    /// </summary>
    internal Fence FenceOf(string name, long number, string? granted, CallOwner? owner) =>
        new(name, number) { Grant = (session, granted, owner) };

    private static string? BooleanText(bool? isOn) =>
        isOn switch
        {
            true => "true",
            false => "false",
            null => null,
        };

    private static (string, string)[] NonNullHeaders(params ReadOnlySpan<(string Name, string? Value)> headers)
    {
        (string, string)[] present = [];
        foreach (var (name, value) in headers)
        {
            present = value is null ? present : [.. present, (name, value)];
        }

        return present;
    }

    private static string Header(Fence fence) =>
        fence.ToString() is { Length: > 0 } text
            ? text
            : throw new ArgumentException(
                "A fence must have a lock name and a number of at least 1. Use the Fence of a lock handle.",
                nameof(fence)
            );

    /// <summary>A request to one node, without headers and body.</summary>
    /// <param name="options">The options that select the HTTP version.</param>
    /// <param name="method">The verb.</param>
    /// <param name="endpoint">The node's base URL; its path, if it has one, comes before the target.</param>
    /// <param name="target">Path and query, percent-encoded: sent as they are.</param>
    internal static HttpRequestMessage Message(
        RaftClusterOptions options,
        HttpMethod method,
        Uri endpoint,
        string target
    )
    {
        var message = new HttpRequestMessage(method, new Uri(endpoint.AbsoluteUri.TrimEnd('/') + target, _asWritten))
        {
            Version = options.Http2 ? HttpVersion.Version20 : HttpVersion.Version11,
            VersionPolicy = options.Http2
                ? HttpVersionPolicy.RequestVersionExact
                : HttpVersionPolicy.RequestVersionOrHigher,
        };
        if (options.Token is { } token)
        {
            message.Headers.Put("Authorization", $"Bearer {token}");
        }

        if (options.HasOnlyToken)
        {
            message.Options.Set(TokenRefreshHandler.KeepsToken, true);
        }

        return message;
    }

    /// <summary>Deserializes a response body.</summary>
    /// <param name="response">The response.</param>
    /// <param name="type">The JSON metadata for the type.</param>
    /// <param name="outcome">The write's outcome, for the exception.</param>
    /// <param name="expected">
    /// A description of the expected body, for the error message; null for a generic one.
    /// </param>
    /// <exception cref="RaftClusterException">The body does not have the expected shape.</exception>
    internal static T Body<T>(
        Attempt.Responded response,
        JsonTypeInfo<T> type,
        Outcome outcome = Outcome.Unspecified,
        string? expected = null
    )
    {
        try
        {
            return JsonSerializer.Deserialize(response.Body, type)
                ?? throw Malformed(expected ?? "a JSON object", outcome);
        }
        catch (JsonException broken)
        {
            throw Malformed(expected ?? "JSON of the expected structure", outcome, broken);
        }
    }

    /// <summary>The exception for a response that lacks something which every node's response has.</summary>
    internal static RaftClusterException Malformed(
        string missing,
        Outcome outcome = Outcome.Unspecified,
        Exception? inner = null
    ) =>
        new(
            $"The response does not look like one from a RaftCluster node: it should have {missing}.",
            outcome,
            endpoint: null,
            inner
        );
}
