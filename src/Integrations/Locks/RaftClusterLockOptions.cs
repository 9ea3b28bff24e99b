namespace Medallion.Threading.RaftCluster;

/// <summary>How locks and semaphores are held.</summary>
public sealed class RaftClusterLockOptions
{
    internal const string Rule = $"{nameof(RaftClusterLockOptions)}.{nameof(Expiry)} must be between 100 ms and a day.";

    /// <summary>
    /// How long a lock stays held after its process dies, from 100 ms to a day. The handle renews it automatically.
    /// Default: 10 seconds.
    /// </summary>
    public TimeSpan Expiry { get; set; } = TimeSpan.FromSeconds(10);

    internal bool IsValid => Expiry >= TimeSpan.FromMilliseconds(100) && Expiry <= TimeSpan.FromDays(1);
}
