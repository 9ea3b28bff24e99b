using RaftCluster.Node.Api;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Subscriptions;

internal enum SubscriptionUse
{
    /// <summary>It shows the status or the dead letters.</summary>
    Read,

    /// <summary>It takes or settles events, or extends a claim.</summary>
    Work,

    /// <summary>It changes, pauses, resumes, replays or deletes the subscription, or discards its dead letters.</summary>
    Manage,
}

/// <summary>
/// Access checks and errors for requests that name a subscription. A null caller means that no token is required, so it
/// may do everything.
/// </summary>
internal static class SubscriptionChecks
{
    /// <summary>
    /// Checks that a caller may see a subscription: it must be able to read all of its rows, and a webhook needs an
    /// administrator.
    /// </summary>
    public static Problem? Authorize(Caller? caller, SubscriptionDefinition definition) =>
        caller is null
            ? null
            : caller.Require(definition.Push is null ? Right.Read : Right.Admin)
                ?? RequestAccess.CheckFeed(caller.AsReader(), definition.Table, definition.PrefixBytes());

    /// <summary>
    /// Checks that a caller who may see a subscription may also use it. That can discard work which others rely on, so
    /// it needs the owner, or a token that could delete the rows as well. Any reader may be a worker unless the
    /// subscription is exclusive.
    /// </summary>
    public static Problem? AuthorizeUse(
        Caller? caller,
        string name,
        SubscriptionDefinition definition,
        SubscriptionOwner owner,
        SubscriptionUse use
    )
    {
        if (use == SubscriptionUse.Read || (use == SubscriptionUse.Work && !owner.IsExclusive))
        {
            return null;
        }

        // A subscription has no owner's token if it was made while the nodes required none.
        if (caller is null || owner.Token is null || owner.Token == caller.Name || MayWrite(caller, definition))
        {
            return null;
        }

        return new Problem(
            ProblemCode.Forbidden,
            $"subscription '{name}' belongs to the token '{owner.Token}', and '{caller.Name}' may not write its rows: "
                + $"an administrator can hand it over with 'raftctl subscription create {name} --or-change --owner "
                + $"{caller.Name}'. Other tokens that only read can then no longer take its events"
        );
    }

    /// <summary>Whether a caller may write all rows that a subscription covers.</summary>
    public static bool MayWrite(Caller? caller, SubscriptionDefinition definition) =>
        caller is null
        || (
            caller.Require(Right.Write) is null
            && RequestAccess.CheckFeed(caller, definition.Table, definition.PrefixBytes()) is null
        );

    public static Problem Absent(string name) => new(ProblemCode.Absent, $"there is no subscription '{name}'", "name");

    /// <summary>The error for a subscription that has lost events, because their history was compacted.</summary>
    public static Problem Lost(SubscriptionStatus status) =>
        new(
            ProblemCode.Compacted,
            $"subscription '{status.Name}' is lost: {status.Reason}; replay it "
                + (SelectsOnlyExpiries(status) ? "" : "from 0 for all rows, ")
                + "from a revision, or from \"now\""
        )
        {
            OldestRevision = status.Missed?.To,
        };

    private static bool SelectsOnlyExpiries(SubscriptionStatus status) =>
        status.Definition.TryGetProperty("on", out var on)
        && on.EnumerateArray().All(static kind => kind.ValueEquals("expire"));

    /// <summary>
    /// Checks that events can be delivered from a revision on. Null, and 0 for all current rows, need no history.
    /// </summary>
    public static Problem? CheckFrom(IRowReader rows, SubscriptionDefinition definition, long? from)
    {
        if (from == 0 && definition.On is [ChangeOperation.Expire])
        {
            return Problem.Malformed(
                "from",
                "a subscription to expiries can't start from 0, which would deliver the rows that have not expired "
                    + $"yet: start it from a revision after {rows.OldestRevision}, or from \"now\"; nothing was done"
            );
        }

        var oldest = rows.OldestRevision;
        var newest = rows.Position.Revision;
        if (from > newest + 1)
        {
            return Problem.Malformed("from", $"from is {from}, but the newest revision is {newest}");
        }

        if (from > oldest && rows.Gaps.FindStart(from.Value) is { } gap)
        {
            return RowsQuery.Skipped(rows, from.Value, gap, "from");
        }

        // An event needs the rows as they were before it, so the oldest revision itself can't be delivered.
        return from is > 0 and var first && !EventRenderer.HasRevision(rows, first)
            ? new Problem(
                ProblemCode.Compacted,
                $"revision {first} was compacted; the oldest that can be delivered is {oldest + 1}, and 0 delivers "
                    + "all rows",
                "from"
            )
            {
                OldestRevision = oldest,
            }
            : null;
    }
}
