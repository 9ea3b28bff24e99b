namespace RaftCluster.Node.Consensus.Raft;

/// <summary>Tells whoever waits for a leader's response that another leader is known: none may ever come.</summary>
/// <param name="leader">Who leads now, as far as this node knows.</param>
/// <param name="time">The clock.</param>
internal sealed class LeaderReplacement(Func<Member?> leader, TimeProvider time)
{
    /// <summary>
    /// A leader that has handed over still responds, and giving it up would make outcomes unknown. It has so many steps
    /// for that. A pause of this process then counts as one step, and not as the former leader's silence.
    /// </summary>
    internal const int GraceSteps = 4;

    internal static readonly TimeSpan GraceStep = TimeSpan.FromMilliseconds(100);

    private readonly Lock _gate = new();
    private volatile Tenure? _tenure;

    /// <inheritdoc cref="IClusterStatus.WhenReplaced"/>
    public CancellationToken WhenReplaced(Member asked)
    {
        if (_tenure?.Leader != asked.Id)
        {
            Look();
        }

        return _tenure is { } known && known.Leader == asked.Id ? known.Ended.Token : new CancellationToken(true);
    }

    /// <summary>The leader may have changed. While nobody leads, the last leader may still be the next.</summary>
    public void Look()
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
            await Task.Delay(GraceStep, time).ConfigureAwait(false);
        }

        await former.Ended.CancelAsync().ConfigureAwait(false);
    }

    private sealed record Tenure(string Leader, CancellationTokenSource Ended);
}
