using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// Creates a subscription, or changes its definition. Its progress is preserved, so a program may do this at each
/// start.
/// </summary>
/// <remarks>
/// A subscription's owner is the token whose quota its dead letters count against. A null caller means that the
/// node requires no tokens. Each check returns its rejection, or null.
/// </remarks>
internal sealed class SubscriptionPut(string name, SubscriptionInput input) : SubscriptionWrite(name)
{
    protected override byte MinFormat =>
        input.Definition.On.Contains(ChangeOperation.Expire) ? EntryFormats.RecordedExpiries
        : input.Definition.Where.Any(static text => Where.Parse(text)!.Comparison.IsColumnOnly())
            ? EntryFormats.ColumnOperators
        : (byte)0;

    public override Problem? Authorize(RequestContext request, Caller caller) =>
        SubscriptionChecks.Authorize(caller, input.Definition);

    /// <summary>
    /// Validates the request, and adds the operations that store it. <paramref name="existing"/> is the stored
    /// subscription; null for a new one.
    /// </summary>
    /// <returns>The error; null if the request is valid.</returns>
    protected override Problem? Decide(
        RequestContext request,
        IRowReader rows,
        SubscriptionRow? existing,
        List<Operation> operations
    )
    {
        var requested = input.Definition;
        var changesScope =
            existing is not null
            && (existing.Definition.Table, existing.Definition.Prefix) != (requested.Table, requested.Prefix);
        var storedOwner = existing is null ? null : SubscriptionOwner.Read(rows, Name);
        if (CheckRequest(request, rows, existing, storedOwner, changesScope) is { } problem)
        {
            return problem;
        }

        var storedSecrets = PushSecrets.Read(rows, Name);
        if (DecideSecrets(request.Node, existing, storedSecrets, out var secrets) is { } secretsProblem)
        {
            return secretsProblem;
        }

        var json = requested.ToJson();
        var newOwner = NewOwner(request, storedOwner);
        var keepsDefinition = existing is not null && existing.Row.Value.Span.SequenceEqual(json);
        if (keepsDefinition && newOwner is null && secrets.AsSpan().SequenceEqual(storedSecrets?.ToArray()))
        {
            // Definition, owner and secrets all stay the same, so nothing is written.
            return null;
        }

        // The definition is a row. The secrets are stored outside the rows, and null removes them.
        operations.AddRange(Define(json), Save(ProgressPart.Secrets, secrets));
        if (newOwner is not null)
        {
            operations.Add(newOwner.Write(Name));
        }

        if (existing is null)
        {
            operations.AddRange(StartAt(request, input.From, before: null));
        }
        else if (changesScope && existing.ReadProgress(rows) is var progress && IsDeliveringInitialRows(progress))
        {
            // The progress says how many of the initial rows are done. With another table or prefix, that number would
            // mean other rows, so the subscription starts again.
            operations.AddRange(StartAt(request, from: 0, progress));
        }

        return null;
    }

    // A subscription that starts "from 0" first delivers the rows that exist at the revision RowsAt, which is otherwise
    // 0. Next is the oldest revision with unfinished events, so it stays at RowsAt until those rows are done.
    private static bool IsDeliveringInitialRows(SubscriptionProgress progress) =>
        progress.RowsAt > 0 && progress.Next == progress.RowsAt;

    private Problem? CheckRequest(
        RequestContext request,
        IRowReader rows,
        SubscriptionRow? existing,
        SubscriptionOwner? storedOwner,
        bool changesScope
    )
    {
        var problem =
            CheckTable(request.Node, rows) ?? CheckHold(request.Caller, existing) ?? CheckOwner(request, storedOwner);
        if (problem is not null)
        {
            return problem;
        }

        if (existing is null)
        {
            return CheckNew(request.Caller, rows);
        }

        return changesScope ? CheckScopeChange(rows) : null;
    }

    /// <summary>Checks the table and the columns that the subscription names, if it names a table.</summary>
    private Problem? CheckTable(NodeServices node, IRowReader rows)
    {
        if (input.Definition.Table is not { } name)
        {
            return null;
        }

        return node.Definitions.Find(rows, name, rows.Position.Revision) switch
        {
            null => TableChecks.Absent(name, "table"),
            { Definition.Leaderless: not null } => Problem.Malformed(
                "table",
                $"{name} has no leader, so it has no change log: subscribe to a table with a leader, or read its rows "
                    + $"at /v1/tables/{name}/rows; nothing was done"
            ),
            var table => input.Definition.CheckColumns(table.Definition) is { } fault
                ? Rejections.OfInput(fault)
                : null,
        };
    }

    /// <summary>
    /// Limits how long a read-only token may hold history. Held history keeps the old versions of all rows on every
    /// disk, and no quota counts those.
    /// </summary>
    private Problem? CheckHold(Caller? caller, SubscriptionRow? existing)
    {
        var hold = input.Definition.Hold;
        var maximum = SubscriptionDefinition.DefaultHold;
        // A long hold that the subscription has already may stay.
        var isLonger = hold > maximum && (existing is null || hold > existing.Definition.Hold);
        return !isLonger || SubscriptionChecks.MayWrite(caller, input.Definition)
            ? null
            : new Problem(
                ProblemCode.Forbidden,
                $"a hold (history retention) of more than {Duration.Format(maximum)} needs a token that may write the "
                    + "subscription's rows",
                "hold"
            );
    }

    /// <summary>Checks a request that names an owner other than the stored one.</summary>
    private Problem? CheckOwner(RequestContext request, SubscriptionOwner? stored)
    {
        if (input.Owner is not { } requested || requested == stored?.Token)
        {
            return null;
        }

        // Naming any other owner needs an administrator. Otherwise a token could take over another's subscription, or
        // spread its dead letters over many quotas.
        var createsForItself = stored is null && requested == request.Caller?.Name;
        return createsForItself ? null : request.Caller?.Require(Right.Admin);
    }

    /// <summary>The owner to store; null when the stored one stays.</summary>
    private SubscriptionOwner? NewOwner(RequestContext request, SubscriptionOwner? stored)
    {
        if (stored is not null && (input.Owner ?? stored.Token) == stored.Token)
        {
            return MakeExclusiveIfNamed(request, stored);
        }

        var token = input.Owner ?? request.Caller?.Name;
        // Dead letters count against the owner's quota, unless an administrator makes itself the owner.
        var isOwnedByAdmin = request.Caller is { Right: Right.Admin } admin && admin.Name == token;
        // The owner's row also records the form of the events (HasOwnIds, MadeWith). A new subscription gets the newest
        // form. An existing one keeps its own, because its receivers rely on that.
        var basis = stored ?? SubscriptionOwner.None with { HasOwnIds = true, MadeWith = EntryCodec.Format };
        return basis with
        {
            Token = token,
            HasQuota = token is not null && !isOwnedByAdmin,
            // A reader creates a queue for itself, while a writer or an administrator may create one for workers.
            IsStated = input.Owner is not null || !SubscriptionChecks.MayWrite(request.Caller, input.Definition),
        };
    }

    /// <summary>
    /// Handles a request that keeps the owner. If it names that owner explicitly, the subscription becomes exclusive
    /// (<c>IsStated</c>): other read-only tokens may no longer take its events.
    /// </summary>
    /// <returns>The owner to store; null if nothing changes, or the caller may not manage the subscription.</returns>
    private SubscriptionOwner? MakeExclusiveIfNamed(RequestContext request, SubscriptionOwner stored)
    {
        var mayManage =
            SubscriptionChecks.AuthorizeUse(request.Caller, Name, input.Definition, stored, SubscriptionUse.Manage)
            is null;
        var becomesExclusive = input.Owner is not null && !stored.IsExclusive && mayManage;
        return becomesExclusive ? stored with { IsStated = true } : null;
    }

    private Problem? CheckNew(Caller? caller, IRowReader rows)
    {
        var free = SubscriptionManager.MaxSubscriptions - rows.SizeOf(SystemTables.Subscriptions).Rows;
        if (free <= 0)
        {
            return new Problem(
                ProblemCode.Conflict,
                $"a cluster may have at most {SubscriptionManager.MaxSubscriptions} subscriptions: delete one"
            );
        }

        // A read-only token must own fewer than are free, so that it can't use up all of the cluster's subscriptions.
        // With 100 free at first, it gets 50.
        if (!SubscriptionChecks.MayWrite(caller, input.Definition) && CountOwned(rows, caller?.Name) >= free)
        {
            return new Problem(
                ProblemCode.Conflict,
                "a read-only token can't create a subscription when it already owns at least as many as the cluster "
                    + $"has free ({free}): delete one"
            );
        }

        return SubscriptionChecks.CheckFrom(rows, input.Definition, input.From);
    }

    private static int CountOwned(IRowReader rows, string? token) =>
        SubscriptionRow.Names(rows).Count(name => SubscriptionOwner.Read(rows, name).Token == token);

    /// <summary>
    /// Rejects a change of table or prefix while there are dead letters, because a reader of the new rows must not see
    /// events of the old ones.
    /// </summary>
    private Problem? CheckScopeChange(IRowReader rows) =>
        DeadLetters.Read(rows, Name).Any()
            ? new Problem(
                ProblemCode.Conflict,
                $"subscription '{Name}' has dead letters: replay or discard them before its table or prefix changes"
            )
            : null;

    // Computes the signing keys and headers to store for a webhook. A key is generated if the request has none and none
    // is stored. The secrets are null for a subscription without a webhook (Push). Returns the error, or null.
    private Problem? DecideSecrets(
        NodeServices node,
        SubscriptionRow? existing,
        PushSecrets? stored,
        out byte[]? secrets
    )
    {
        secrets = null;
        if (input.Push is not { } push)
        {
            return null;
        }

        var rejection = node.Get<SubscriptionManager>().Pusher is { } pusher
            ? pusher.ValidateTarget(push.Target)
            : "this node can't send webhooks";
        if (rejection is not null)
        {
            return Problem.Malformed("push.url", rejection);
        }

        if (push.JoinHeaders(existing?.Definition.Push, stored, out var headers) is { } fault)
        {
            return Rejections.OfInput(fault);
        }

        GeneratedKey = push.Key is null && stored is null ? PushSecrets.NewKey() : null;
        // If the key differs from the stored one, With rotates to it. The former one keeps signing for a while, until
        // the receivers have changed over.
        var keys =
            stored?.With(push.Key ?? stored.Key, node.Time.GetUtcNow())
            ?? new PushSecrets(push.Key ?? GeneratedKey!, FormerKey: null, FormerUntil: default, Headers: []);
        secrets = (keys with { Headers = headers }).ToArray();
        return null;
    }
}
