namespace RaftCluster.Node.Consensus.Raft;

/// <summary>
/// Cancels the waits for a former leader's responses when another leader is known, because those responses may never
/// come.
/// </summary>
internal sealed class LeaderReplacement(Func<Member?> leader, TimeProvider time)
{
    /// <summary>
    /// How many steps pass before the waits are cancelled. A leader that has handed over still responds, and abandoning
    /// it at once would make outcomes unknown. With several short delays instead of one long one, a pause of this
    /// process uses up only one step, and is not mistaken for the former leader's silence.
    /// </summary>
    internal const int GraceSteps = 4;

    internal static readonly TimeSpan GraceStep = TimeSpan.FromMilliseconds(100);

    private readonly Lock _gate = new();
    private volatile Tenure? _tenure;

    /// <summary>
    /// A token that is cancelled shortly after this node learns that another member has replaced this leader. It is
    /// cancelled already if the member is not the last known leader.
    /// </summary>
    public CancellationToken WhenReplaced(Member target)
    {
        if (_tenure?.Leader != target.Id)
        {
            Refresh();
        }

        return _tenure is { } known && known.Leader == target.Id
            ? known.Ended.Token
            : new CancellationToken(canceled: true);
    }

    /// <summary>
    /// Checks whether the leader has changed. A period without a leader is no change, because the last leader may be
    /// re-elected.
    /// </summary>
    public void Refresh()
    {
        Tenure? former;
        lock (_gate)
        {
            former = _tenure;
            if (leader() is not { } now || now.Id == former?.Leader)
            {
                return;
            }

            _tenure = new Tenure(now.Id, new CancellationTokenSource());
        }

        if (former is not null)
        {
            BackgroundTasks.Forget("end of a replaced leader's requests", OnFailure.EndNode, EndAsync(former));
        }
    }

    private async Task EndAsync(Tenure former)
    {
        for (var step = 0; step < GraceSteps; step++)
        {
            await Task.Delay(GraceStep, time);
        }

        await former.Ended.CancelAsync();
    }

    private sealed record Tenure(string Leader, CancellationTokenSource Ended);
}
