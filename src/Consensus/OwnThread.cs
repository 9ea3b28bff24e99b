namespace RaftCluster.Node.Consensus;

/// <summary>Runs work that waits for the disk for seconds. Requests need the pool's few threads meanwhile.</summary>
internal static class OwnThread
{
    public static Task<T> RunAsync<T>(Func<T> work) =>
        Task.Factory.StartNew(
            work,
            CancellationToken.None,
            TaskCreationOptions.LongRunning | TaskCreationOptions.RunContinuationsAsynchronously,
            TaskScheduler.Default
        );
}
