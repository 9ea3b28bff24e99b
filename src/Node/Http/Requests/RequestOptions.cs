using Microsoft.Extensions.Primitives;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Shared;

namespace RaftCluster.Node.Http;

/// <summary>
/// Parses and holds the options of an HTTP request: its <c>Raft-*</c> headers, its conditions and its idempotency key,
/// or the query parameters of the same names.
/// </summary>
internal sealed class RequestOptions : CallerOptions
{
    private const int MaxFences = 16;

    public static readonly TimeSpan MaxWait = TimeSpan.FromHours(1);

    private readonly NodeServices _node;

    // One bit for each RequestOption that a header has specified. A query parameter sets the bit only for the options
    // whose presence matters later: consistency, maximum staleness and durability.
    private uint _specified;

    private RequestOptions(NodeServices node)
    {
        _node = node;
        Wait = node.Options.Wait;
    }

    /// <summary>
    /// The value of the query parameter <c>wait</c>, which forwarding does not change; null when it is missing.
    /// </summary>
    public TimeSpan? WaitParameter { get; private set; }

    /// <summary>Whether the query has <c>max-staleness</c>. A client may send the header with every request.</summary>
    public bool HasStalenessParameter { get; private set; }

    public override bool SpecifiesConsistency => IsSpecified(RequestOption.Consistency);

    public override bool SpecifiesDurability => IsSpecified(RequestOption.Durability);

    /// <summary>Parses the headers, and consumes the query parameters that are equivalent to headers.</summary>
    /// <param name="node">Checks a session token, and has the default timeout.</param>
    /// <returns>The error; null if the options are valid.</returns>
    public static Problem? Read(
        IHeaderDictionary headers,
        QueryParameters query,
        NodeServices node,
        out RequestOptions options
    )
    {
        options = new RequestOptions(node);
        foreach (var (name, values) in headers)
        {
            if (RequestOptionNames.Headers.TryGetValue(name, out var option))
            {
                if (options.SetHeader(option, name, values) is { } problem)
                {
                    return problem;
                }
            }
            else if (name.Equals(HeaderNames.Hedge, StringComparison.OrdinalIgnoreCase))
            {
                // Unlike an option, it is not forwarded: this node checks it for the whole cluster.
                if (values.ToString() != node.SessionHistory.FinalIncarnation)
                {
                    return Problem.Malformed(
                        HeaderNames.Hedge,
                        $"the header {name} has the id of another cluster; nothing was done"
                    );
                }
            }
            else if (name.StartsWith(HeaderNames.Prefix, StringComparison.OrdinalIgnoreCase))
            {
                // A misspelt option must not be silently ignored.
                return Problem.Malformed(
                    name,
                    $"{name} is not a header of this API{NearestName.Hint(name, RequestOptionNames.ClientHeaders)}"
                );
            }
        }

        // Most requests have no parameters, and so need not allocate the delegate.
        return (query.IsEmpty ? null : query.TakeEach(options.SetParameter)) ?? options.CheckCombination();
    }

    /// <summary>Rejects the conditions that a read can check, but a write can't.</summary>
    public Problem? RejectForWrite() =>
        (IfMatch, IfNoneMatch) switch
        {
            // No row ever has these tags, so the write would be applied although it was meant to be guarded.
            (_, { MatchNothing: true }) => Problem.Malformed(
                HeaderNames.IfNoneMatch,
                "If-None-Match contains no ETag that a row can have, so the condition would always be true: "
                    + "use * without quotes to write only if the row does not exist, or a revision in quotes"
            ),
            // A log entry has no precondition that says both.
            ({ Any: true }, { Any: false }) => Problem.Malformed(
                HeaderNames.IfNoneMatch,
                "a write can't combine If-Match: * with ETags in If-None-Match: put the row's ETag in If-Match"
            ),
            _ => null,
        };

    private bool IsSpecified(RequestOption option) => (_specified & (1u << (int)option)) != 0;

    private void MarkSpecified(RequestOption option) => _specified |= 1u << (int)option;

    private Problem? SetHeader(RequestOption option, string name, StringValues values)
    {
        MarkSpecified(option);
        if (values.Count == 1)
        {
            return Set(option, name, values[0]!);
        }

        // The header is repeated. That is fine for a response header that the client has copied, which is ignored, and
        // for a list, whose parts are joined.
        return option switch
        {
            RequestOption.EchoedResponseHeader => null,
            RequestOption.IfMatch or RequestOption.IfNoneMatch or RequestOption.Fence => Set(
                option,
                name,
                string.Join(',', values.ToArray())
            ),
            _ => Problem.Malformed(name, $"{name} is specified twice"),
        };
    }

    /// <summary>
    /// Applies a query parameter. <c>Known</c> is false if it is no option, and so is left to the endpoint.
    /// </summary>
    private (bool Known, Problem? Problem) SetParameter(string name, string value)
    {
        // The table gives a parameter's option, and the name of the equivalent header.
        if (
            !RequestOptionNames.Parameters.TryGetValue(name, out var parameter)
            || IsLockParameter(parameter.Option, value)
        )
        {
            return (Known: false, Problem: null);
        }

        var option = parameter.Option;
        HasStalenessParameter |= option == RequestOption.MaxStaleness;
        if (option == RequestOption.Wait && Duration.TryParse(value, out var wait))
        {
            WaitParameter = wait;
        }

        if (!IsSpecified(option))
        {
            return (true, Set(option, name, value));
        }

        // The option also came as a header. A forwarding node causes that: it puts the remaining wait into the header,
        // which then overrides the parameter.
        if (IsForwarded)
        {
            return (Known: true, Problem: null);
        }

        return (true, Problem.Malformed(name, $"{name} is specified twice: as a parameter and as {parameter.Header}"));
    }

    /// <summary>
    /// Whether this is the parameter <c>fence=N</c> of a request about a lock, rather than the option <c>name;N</c>.
    /// </summary>
    private static bool IsLockParameter(RequestOption option, string value) =>
        option == RequestOption.Fence && value.Length > 0 && !value.AsSpan().ContainsAnyExceptInRange('0', '9');

    /// <summary>Parses and stores one option. The name is that of its header or parameter, for the error.</summary>
    private Problem? Set(RequestOption option, string name, string value)
    {
        switch (option)
        {
            case RequestOption.Consistency:
                MarkSpecified(option);
                return SetConsistency(name, value);
            case RequestOption.Session:
                return SetSession(name, value);
            case RequestOption.MaxStaleness:
                MarkSpecified(option);
                return SetTime(name, value, time => MaxStaleness = time);
            case RequestOption.Wait:
                return SetTime(name, value, time => Wait = time);
            case RequestOption.Fallback when value is "leader" or "fail":
                FallsBackToLeader = value == "leader";
                return null;
            case RequestOption.Fallback:
                return InvalidChoice(name, value, "leader, fail");
            case RequestOption.Durability:
                MarkSpecified(option);
                return SetDurability(name, value);
            case RequestOption.Forward when value == "never":
                NeverForward = true;
                return null;
            case RequestOption.Forward:
                return InvalidChoice(name, value, "never");
            case RequestOption.IfMatch or RequestOption.IfNoneMatch:
                return SetTags(option, name, value);
            case RequestOption.Fence:
                return AddFences(name, value);
            case RequestOption.IdempotencyKey:
                return SetIdempotencyKey(name, value);
            case RequestOption.W or RequestOption.R or RequestOption.Sloppy or RequestOption.Resolve:
                return ReplicaOptionParser.Set(Replicas ??= new ReplicaOptions(name), option, name, value);
            case RequestOption.Site when value is "home" or "here":
                Site = value == "home" ? SiteChoice.Home : SiteChoice.Here;
                return null;
            case RequestOption.Site:
                return InvalidChoice(name, value, "home, here");
            case RequestOption.ForwardedBy:
                IsForwarded = true;
                return null;
            case RequestOption.FromSite:
                return SetSendingSite(name, value);
            default:
                return null;
        }
    }

    private Problem? SetSendingSite(string name, string value)
    {
        From = SendingSite.Parse(value);
        return From is not null
            ? null
            : Problem.Malformed(
                name,
                $"{name} is malformed: this header is reserved for requests that another site forwards"
            );
    }

    private Problem? SetConsistency(string name, string value)
    {
        (var isValid, Consistency) = value switch
        {
            "linearizable" => (true, ReadConsistency.Linearizable),
            "session" => (true, ReadConsistency.Session),
            "bounded" => (true, ReadConsistency.Bounded),
            "local" => (true, ReadConsistency.Local),
            _ => (false, default),
        };
        return isValid ? null : InvalidChoice(name, value, "linearizable, session, bounded, local");
    }

    private Problem? SetDurability(string name, string value)
    {
        (var isValid, Durability) = value switch
        {
            "quorum" => (true, Durability.Quorum),
            "all" => (true, Durability.All),
            "leader" => (true, Durability.Leader),
            _ => (false, default),
        };
        return isValid ? null : InvalidChoice(name, value, "quorum, all, leader");
    }

    private Problem? SetSession(string name, string value)
    {
        var problem = _node.Sessions.Read(name, value, out var token, out var others);
        (Session, OtherSites) = (token, others);
        IsSessionUndecided = _node.SessionHistory.IsUndecided(token.Position);
        return problem;
    }

    private Problem? SetTags(RequestOption option, string name, string value)
    {
        if (!EntityTags.TryParse(value, out var tags))
        {
            return Problem.Malformed(name, $"{name} is malformed: {EntityTags.Form} is expected");
        }

        if (option == RequestOption.IfMatch)
        {
            IfMatch = tags;
        }
        else
        {
            IfNoneMatch = tags;
        }

        return null;
    }

    private Problem? AddFences(string name, string value)
    {
        var problem = FenceList.Read(name, value, out var fences);
        Fences = Fences.AddRange(fences);
        return problem
            ?? (
                Fences.Length <= MaxFences ? null : Problem.Malformed(name, $"{name} names more than {MaxFences} locks")
            );
    }

    private Problem? SetIdempotencyKey(string name, string value)
    {
        IdempotencyKey = value;
        return CheckIdempotencyKey(value) is { } error ? Problem.Malformed(name, $"{name} {error}") : null;
    }

    private static Problem? SetTime(string name, string value, Action<TimeSpan> set)
    {
        if (!Measures.TryReadTime(value, out var time))
        {
            return Problem.Malformed(name, $"{name} is not a valid duration: {Duration.Syntax}");
        }

        if (time > MaxWait)
        {
            return Problem.Malformed(name, $"{name} must not be longer than {Duration.Format(MaxWait)}");
        }

        set(time);
        return null;
    }

    private Problem? CheckCombination()
    {
        var hasMaxStaleness = IsSpecified(RequestOption.MaxStaleness);
        return (Consistency, hasMaxStaleness) switch
        {
            (ReadConsistency.Bounded, false) => Problem.Malformed(
                HeaderNames.MaxStaleness,
                "a bounded read needs Raft-Max-Staleness, which says how far the response may lag behind the leader"
            ),
            (ReadConsistency.Session or ReadConsistency.Local, true) => Problem.Malformed(
                HeaderNames.MaxStaleness,
                "Raft-Max-Staleness requires Raft-Consistency: bounded"
            ),
            _ => null,
        };
    }

    private static Problem InvalidChoice(string name, string value, string choices) =>
        Problem.Malformed(name, $"{name} must be one of {choices}, not '{value}'");
}
