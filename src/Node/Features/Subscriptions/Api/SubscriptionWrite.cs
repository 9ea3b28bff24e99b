using System.Text;
using RaftCluster.Node.Api;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// The base of the writes that define, remove or restart a subscription, or replace its secret. Each changes the row
/// with its definition. The leader saves progress only under the revision of that row which it has loaded, so a save
/// that is still under way fails, and can't overwrite what the write has stored.
/// </summary>
/// <remarks>
/// Every such transaction has three parts: a check that the row is unchanged, the operations that the derived class
/// adds in <see cref="Decide"/>, and a read of the resulting row for the response.
/// </remarks>
internal abstract class SubscriptionWrite(string name) : Write
{
    protected string Name => name;

    /// <summary>The webhook secret that was generated for the response; null for none.</summary>
    protected byte[]? GeneratedKey { get; set; }

    /// <summary>The state version that the write needs; 0 for any.</summary>
    protected virtual byte MinFormat => 0;

    private byte[] Key => Encoding.UTF8.GetBytes(name);

    /// <inheritdoc/>
    /// <remarks>Access to the stored subscription is checked on the leader, against the row that is replaced.</remarks>
    public override Problem? Authorize(RequestContext request, Caller caller) => caller.Require(Right.Read);

    public sealed override Plan Prepare(RequestContext request)
    {
        using var rows = request.ReadRows();
        var existing = SubscriptionRow.Find(rows, name);
        List<Operation> operations = [];

        // Prepare may run again, and must not keep the secret of an earlier run.
        GeneratedKey = null;
        var rejection = existing is null ? null : SubscriptionChecks.Authorize(request.Caller, existing.Definition);
        rejection ??= Decide(request, rows, existing, operations);

        // A change needs more than the right to see the subscription. Sending its definition again unchanged, as
        // programs do when they start, adds no operations and so needs no more.
        if (existing is not null && operations.Count > 0)
        {
            var owner = SubscriptionOwner.Read(rows, name);
            rejection ??= SubscriptionChecks.AuthorizeUse(
                request.Caller,
                name,
                existing.Definition,
                owner,
                SubscriptionUse.Manage
            );
        }

        if (rejection is not null)
        {
            return Plan.Reject(rejection);
        }

        // With ProgressPart.None this saves nothing. It only checks that the row still has this revision (0 for no
        // row). If not, the transaction fails, and the write is prepared again.
        var unchanged = new Operation.SaveProgress(
            name,
            ProgressPart.None,
            Content: default,
            Definition: existing?.Row.Revision ?? 0
        );
        return Plan.Propose(
            EntryCodec.EncodeTransactionWithFormat(
                MinFormat,
                Transaction.Of([unchanged, .. operations, new Operation.Get(SystemTables.Subscriptions, Key)])
            )
        );
    }

    public override Result Conclude(RequestContext request, Outcome outcome)
    {
        // As a side effect, TryFind starts, reloads or ends the subscription now, rather than at the next poll.
        _ = request.Node.Get<SubscriptionManager>().TryFind(name, out _);
        // The first result belongs to the check that the row is unchanged, the second to the write of the row, and the
        // last to the final read.
        return outcome switch
        {
            Outcome.Transacted { Results: [_, OperationResult.Deleted, ..] } => new Result.Deleted(outcome.Revision),
            Outcome.Transacted { Results: [_, var rowWrite, ..] and [.., OperationResult.Got { Row: { } row }] } =>
                new SubscriptionDefined(outcome.Revision, name, row)
                {
                    IsNew = rowWrite is OperationResult.Written { Version: 1 },
                    // A retry that gets the stored outcome has generated another secret than the one that was saved.
                    Secret = GeneratedKey is null || request.IsReplayed ? null : PushSecrets.FormatKey(GeneratedKey),
                },
            _ => throw Expect.Unhandled(outcome),
        };
    }

    /// <summary>Adds the write's operations. The one on the subscription's row must come first.</summary>
    /// <returns>The error; null if the write is valid.</returns>
    protected abstract Problem? Decide(
        RequestContext request,
        IRowReader rows,
        SubscriptionRow? existing,
        List<Operation> operations
    );

    protected Operation Define(ReadOnlyMemory<byte> json) =>
        new Operation.Put(SystemTables.Subscriptions, Key, json, SystemTables.ContentType);

    protected Operation Remove() => new Operation.Delete(SystemTables.Subscriptions, Key);

    /// <summary>
    /// Replaces one of the records that the subscription stores outside its row, whatever revision that row has. A null
    /// content removes the record.
    /// </summary>
    protected Operation Save(ProgressPart part, byte[]? content) =>
        new Operation.SaveProgress(name, part, content, Definition: Operation.SaveProgress.AnyDefinition);

    /// <summary>
    /// The operations that start the subscription at a revision: 0 for all rows first, or null for the next change.
    /// </summary>
    protected IEnumerable<Operation> StartAt(RequestContext request, long? from, SubscriptionProgress? before)
    {
        var start = new SubscriptionStart(from);

        // Only the position starts over. The rest of the earlier progress stays: the id of the cluster that saved it,
        // the reason of a pause, and the number of the last claim that a worker got.
        var progress = start.ToProgress(before?.Cluster ?? request.Node.History.ClusterId) with
        {
            Pause = before?.Pause,
            LastClaim = before?.LastClaim ?? 0,
        };
        yield return Save(ProgressPart.Position, progress.ToArray());
        yield return new Operation.Put(
            SystemTables.SubscriptionInfo,
            SubscriptionStart.KeyOf(name),
            start.ToArray(),
            SystemTables.ContentType
        );
    }
}

/// <summary>Removes a subscription with its progress, its secrets and its dead letters.</summary>
internal sealed class SubscriptionRemoval(string name) : SubscriptionWrite(name)
{
    protected override Problem? Decide(
        RequestContext request,
        IRowReader rows,
        SubscriptionRow? existing,
        List<Operation> operations
    )
    {
        operations.AddRange(
            Remove(),
            Save(ProgressPart.Position, content: null),
            Save(ProgressPart.Secrets, content: null),
            DeadLetters.RemoveAll(Name),
            new Operation.Delete(SystemTables.SubscriptionInfo, SubscriptionStart.KeyOf(Name)),
            new Operation.Delete(SystemTables.SubscriptionInfo, SubscriptionOwner.KeyOf(Name))
        );

        return existing is null ? SubscriptionChecks.Absent(Name) : null;
    }
}

/// <summary>Restarts a subscription from a revision. A paused one stays paused.</summary>
/// <param name="from">The first revision; 0 for all rows first; null for the next change.</param>
internal sealed class SubscriptionReplay(string name, long? from) : SubscriptionWrite(name)
{
    /// <summary>
    /// A restart with all rows or at the next change needs no old revisions. It lets history be compacted, so it is
    /// accepted even on a low disk.
    /// </summary>
    public override bool FreesHistory => from is null or 0;

    protected override Problem? Decide(
        RequestContext request,
        IRowReader rows,
        SubscriptionRow? existing,
        List<Operation> operations
    )
    {
        if (existing is null)
        {
            return SubscriptionChecks.Absent(Name);
        }

        // The row is rewritten unchanged, because its new revision invalidates the progress that is being saved.
        operations.Add(Define(existing.Row.Value));
        operations.AddRange(StartAt(request, from, existing.ReadProgress(rows)));
        return SubscriptionChecks.CheckFrom(rows, existing.Definition, from);
    }
}

/// <summary>Replaces the signing secret of a webhook.</summary>
/// <param name="key">The key that the caller supplies; null to generate one.</param>
internal sealed class SecretChange(string name, byte[]? key) : SubscriptionWrite(name)
{
    protected override Problem? Decide(
        RequestContext request,
        IRowReader rows,
        SubscriptionRow? existing,
        List<Operation> operations
    )
    {
        if (existing is null)
        {
            return SubscriptionChecks.Absent(Name);
        }

        if (PushSecrets.Read(rows, Name) is not { } secrets)
        {
            return new Problem(
                ProblemCode.Conflict,
                $"subscription '{Name}' has no secret: only a webhook (push) subscription has one"
            );
        }

        GeneratedKey = key is null ? PushSecrets.NewKey() : null;
        var next = secrets.With(key ?? GeneratedKey!, request.Node.Time.GetUtcNow());
        operations.AddRange(Define(existing.Row.Value), Save(ProgressPart.Secrets, next.ToArray()));
        return null;
    }
}
