using System.Collections.Frozen;
using RaftCluster.Node.Api;

namespace RaftCluster.Node.Http;

/// <summary>An option of a request, given as a header or as the query parameter of the same name.</summary>
internal enum RequestOption
{
    Consistency,
    Session,
    MaxStaleness,
    Wait,
    Fallback,
    Durability,
    Forward,
    Fence,
    IfMatch,
    IfNoneMatch,
    IdempotencyKey,

    /// <summary>How many disks must have a write, in a table without a leader.</summary>
    W,

    /// <summary>How many replicas must respond to a read, in a table without a leader.</summary>
    R,

    /// <summary>Whether fewer replicas are enough when the others are unreachable.</summary>
    Sloppy,

    /// <summary>Which concurrent versions a write replaces.</summary>
    Resolve,

    /// <summary>Whether the row's home site serves the request, or this one.</summary>
    Site,

    /// <summary>Set by a node that forwards. Clients may send only the options that are listed before this.</summary>
    ForwardedBy,

    /// <summary>Set by a site that sends a request to the home of its rows.</summary>
    FromSite,

    /// <summary>A response header that a client has copied into its request. It is ignored.</summary>
    EchoedResponseHeader,
}

internal static class RequestOptionNames
{
    /// <summary>By the name of the header, in any letter case.</summary>
    public static readonly FrozenDictionary<string, RequestOption> Headers = new Dictionary<string, RequestOption>
    {
        [HeaderNames.Consistency] = RequestOption.Consistency,
        [HeaderNames.Session] = RequestOption.Session,
        [HeaderNames.MaxStaleness] = RequestOption.MaxStaleness,
        [HeaderNames.Wait] = RequestOption.Wait,
        [HeaderNames.Fallback] = RequestOption.Fallback,
        [HeaderNames.Durability] = RequestOption.Durability,
        [HeaderNames.Forward] = RequestOption.Forward,
        [HeaderNames.Fence] = RequestOption.Fence,
        [HeaderNames.IfMatch] = RequestOption.IfMatch,
        [HeaderNames.IfNoneMatch] = RequestOption.IfNoneMatch,
        [HeaderNames.IdempotencyKey] = RequestOption.IdempotencyKey,
        [HeaderNames.W] = RequestOption.W,
        [HeaderNames.R] = RequestOption.R,
        [HeaderNames.Sloppy] = RequestOption.Sloppy,
        [HeaderNames.Resolve] = RequestOption.Resolve,
        [HeaderNames.Site] = RequestOption.Site,
        [HeaderNames.ForwardedBy] = RequestOption.ForwardedBy,
        [HeaderNames.FromSite] = RequestOption.FromSite,
        [HeaderNames.Caller] = RequestOption.EchoedResponseHeader,
        [HeaderNames.Conflicts] = RequestOption.EchoedResponseHeader,
        [HeaderNames.Context] = RequestOption.EchoedResponseHeader,
        [HeaderNames.Covers] = RequestOption.EchoedResponseHeader,
        [HeaderNames.Tombstone] = RequestOption.EchoedResponseHeader,
        [HeaderNames.Copies] = RequestOption.EchoedResponseHeader,
        [HeaderNames.StandIns] = RequestOption.EchoedResponseHeader,
        [HeaderNames.Leader] = RequestOption.EchoedResponseHeader,
        [HeaderNames.TableAbsent] = RequestOption.EchoedResponseHeader,
        [HeaderNames.Scanned] = RequestOption.EchoedResponseHeader,
        [HeaderNames.Next] = RequestOption.EchoedResponseHeader,
        [HeaderNames.Node] = RequestOption.EchoedResponseHeader,
        [HeaderNames.Replayed] = RequestOption.EchoedResponseHeader,
        [HeaderNames.Revision] = RequestOption.EchoedResponseHeader,
        [HeaderNames.Role] = RequestOption.EchoedResponseHeader,
        [HeaderNames.Slow] = RequestOption.EchoedResponseHeader,
        [HeaderNames.Staleness] = RequestOption.EchoedResponseHeader,
        [HeaderNames.Term] = RequestOption.EchoedResponseHeader,
        [HeaderNames.Lease] = RequestOption.EchoedResponseHeader,
        [HeaderNames.Ttl] = RequestOption.EchoedResponseHeader,
        [HeaderNames.Version] = RequestOption.EchoedResponseHeader,
    }.ToFrozenDictionary(StringComparer.OrdinalIgnoreCase);

    /// <summary>The headers that a client may send, as the API spells them.</summary>
    public static readonly string[] ClientHeaders =
    [
        .. Headers
            .Where(header => header.Value < RequestOption.ForwardedBy)
            .Select(header => header.Key)
            .Order(StringComparer.Ordinal),
    ];

    /// <summary>By the name of the query parameter: the header's, in lower case and without <c>Raft-</c>.</summary>
    public static readonly FrozenDictionary<string, (RequestOption Option, string Header)> Parameters =
        ClientHeaders.ToFrozenDictionary(ParameterOf, header => (Headers[header], header));

    public static string ParameterOf(string header)
    {
        var hasPrefix = header.StartsWith(HeaderNames.Prefix, StringComparison.Ordinal);
        return (hasPrefix ? header[HeaderNames.Prefix.Length..] : header).ToLowerInvariant();
    }
}
