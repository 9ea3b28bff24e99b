using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Core.Consistency;

/// <summary>Runs the background work that only a leader does.</summary>
internal static class WhileLeading
{
    /// <summary>Runs some work once for each term in which this node leads, and never twice at once.</summary>
    /// <param name="name">Names the work in the log. After an exception it restarts within the term.</param>
    /// <param name="serve">The work. It gets the term, and a token that is cancelled when that leadership ends.</param>
    /// <param name="fail">Ends the process when the work can't read the rows.</param>
    public static BackgroundLoops StartWhileLeading(
        this BackgroundLoops loops,
        string name,
        IClusterStatus cluster,
        Func<long, CancellationToken, Task> serve,
        Action<StorageException> fail
    ) => loops.Start($"{name}: terms", OnFailure.Restart, stop => FollowTermsAsync(name, cluster, serve, fail, stop));

    private static async Task FollowTermsAsync(
        string name,
        IClusterStatus cluster,
        Func<long, CancellationToken, Task> serve,
        Action<StorageException> fail,
        CancellationToken stop
    )
    {
        // The term in which this node leads; 0 while it does not lead.
        var term = 0L;
        while (!stop.IsCancellationRequested)
        {
            using var leadershipEnded = new CancellationTokenSource();
            // Each iteration serves one term. The lambda gets a copy, because "term" changes while the work runs.
            var servedTerm = term;
            var serving =
                servedTerm == 0
                    ? Task.CompletedTask
                    : BackgroundTasks.RunAsync(
                        name,
                        OnFailure.Restart,
                        token => ServeAsync(serve, servedTerm, fail, token),
                        leadershipEnded.Token
                    );
            try
            {
                // This returns when the node loses or gains leadership, with the new value for "term".
                term = await cluster.WaitForLedTermAsync(term, stop);
            }
            finally
            {
                // Wait for the work to end, so that it never overlaps with that of the next term.
                await leadershipEnded.CancelAsync();
                await serving;
            }
        }
    }

    private static async Task ServeAsync(
        Func<long, CancellationToken, Task> serve,
        long term,
        Action<StorageException> fail,
        CancellationToken leadershipEnded
    )
    {
        try
        {
            await serve(term, leadershipEnded);
        }
        catch (StorageException failed) when (!TaskFailures.Current.TryContain(failed))
        {
            fail(failed);
        }
    }
}
