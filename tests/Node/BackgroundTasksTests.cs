using RaftCluster.Node;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Writes;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.Consensus.StockDefects.Scripted;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node;

public sealed class BackgroundTasksTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Failed_loop_is_logged_counted_and_restarted()
    {
        using var tasks = new TestTasks();
        tasks.Inject("loop");

        await BackgroundTasks.RunAsync("loop", OnFailure.Restart, _ => Task.CompletedTask, Cancellation);

        Assert.Equal(2, tasks.Starts["loop"]);
        Assert.Equal(1, tasks.Owner.Count);
        Assert.Equal(
            ["internal error in the background task 'loop'; it restarts after a pause: injected"],
            tasks.Failures
        );
        Assert.Empty(tasks.Stops);
    }

    [Fact]
    public async Task Stop_is_no_failure_but_another_cancellation_is()
    {
        using var tasks = new TestTasks();
        var stopped = new CancellationToken(canceled: true);

        await BackgroundTasks.RunAsync("stopped", OnFailure.EndNode, Task.FromCanceled, stopped);
        await BackgroundTasks.RunAsync("timed out", OnFailure.EndNode, _ => Task.FromCanceled(stopped), Cancellation);

        Assert.Contains("'timed out'", Assert.Single(tasks.Stops).Why, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Failed_storage_ends_the_node_whatever_the_task_declares()
    {
        using var tasks = new TestTasks();
        var full = new StorageException("rows", StorageFault.DiskFull, "no space");

        await BackgroundTasks.RunAsync("loop", OnFailure.Restart, _ => Task.FromException(full), Cancellation);

        Assert.Equal(ExitCode.DiskFull, Assert.Single(tasks.Stops).Code);
        Assert.Equal(1, tasks.Starts["loop"]);
    }

    [Fact]
    public async Task Contained_corruption_ends_the_node_only_from_a_vital_task()
    {
        using var tasks = new TestTasks();
        tasks.Owner.TryContain = _ => true;
        var corrupt = new StorageException("rows", StorageFault.Corrupt, "a block is corrupt");

        await BackgroundTasks.RunAsync("job", OnFailure.Log, _ => Task.FromException(corrupt), Cancellation);
        await BackgroundTasks.RunAsync("vital", OnFailure.EndNode, _ => Task.FromException(corrupt), Cancellation);

        Assert.Contains("'vital'", Assert.Single(tasks.Stops).Why, StringComparison.Ordinal);
    }

    [Theory, InlineData(true, 0), InlineData(false, 1)]
    public async Task Flush_of_corrupt_leaderless_rows_spares_the_only_voter(bool isOnlyVoter, int exits)
    {
        using var tasks = new TestTasks();
        using var folder = new TemporaryFolder();
        var failures = new List<StorageException>();
        tasks.Owner.TryContain = _ => isOnlyVoter;
        await using var replica = LocalReplica.Open(folder.Path, failures.Add);
        Assert.True(replica.Files.FlushAndTruncateLog());

        File.Delete(Path.Combine(folder.Path, LocalReplica.FolderName, "rows", "CURRENT"));

        Assert.False(replica.Files.FlushAndTruncateLog());
        Assert.Equal(exits, failures.Count);
    }

    [Fact]
    public async Task Disposal_waits_for_every_loop_and_may_be_repeated()
    {
        var cleanUp = new TaskCompletionSource();
        var loops = new BackgroundLoops()
            .Start("slow", OnFailure.Log, _ => cleanUp.Task)
            .Start("quick", OnFailure.Log, stop => Task.Delay(Timeout.Infinite, stop));

        var disposals = Task.WhenAll(loops.DisposeAsync().AsTask(), loops.DisposeAsync().AsTask());

        Assert.False(disposals.IsCompleted);
        cleanUp.SetResult();
        await disposals;
        await loops.DisposeAsync();
        Assert.True(loops.Token.IsCancellationRequested);
    }

    [Fact]
    public async Task Work_of_a_leader_restarts_within_its_term()
    {
        await using var node = await TestNode.LeaderAsync();
        using var tasks = new TestTasks();
        var restarted = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var terms = new List<long>();

        await using (
            new BackgroundLoops().StartWhileLeading(
                "work",
                node.Consensus,
                Serve,
                failed => Assert.Fail(failed.Message)
            )
        )
        {
            await restarted.Task;
        }

        Assert.Equal([terms[0], terms[0]], terms);
        Assert.Single(tasks.Failures);

        Task Serve(long term, CancellationToken over)
        {
            terms.Add(term);
            return terms.Count == 1
                ? throw new InsufficientMemoryException()
                : Task.FromResult(restarted.TrySetResult());
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Proposer_that_fails_with_its_slot_taken_ends_the_node(bool whileJudging)
    {
        await using var cluster = await ScriptedCluster.LeadAsync(3);
        using var tasks = new TestTasks();
        using var rows = new ModelStore();
        using var giveUp = new CancellationTokenSource();
        var members = TestNode.Members(1);
        var proposer = new Proposer(
            cluster.Raft,
            cluster.Core.Replicator,
            log: null!,
            leaderTerm: () => throw new InsufficientMemoryException(),
            isApplied: () => whileJudging ? throw new InsufficientMemoryException() : true,
            cluster.Core.Versions,
            matches: null!,
            new ConsensusOptions
            {
                Self = members[0],
                Members = members,
                ClusterId = 1,
            },
            TimeProvider.System
        )
        {
            Admission = whileJudging ? new DiskAdmission("n1", rows, _ => null!, static () => null) : null,
        };

        var write = proposer.ProposeAsync(Consensus.TestCluster.Put("a", "1"), Durability.Quorum, giveUp.Token);
        await Eventually.HoldsAsync("the node ends", () => !tasks.Stops.IsEmpty);
        await giveUp.CancelAsync();

        Assert.IsNotType<Proposal.Done>(await write);
        Assert.Contains("'proposer'", Assert.Single(tasks.Stops).Why, StringComparison.Ordinal);
    }
}
