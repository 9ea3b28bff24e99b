using RaftCluster.Shared;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// The source of the generated defaults for the rows of one transaction: one time for all of them, and a new UUID for
/// each use.
/// </summary>
/// <param name="Time">The leader's clock.</param>
internal readonly record struct DefaultsContext(DateTimeOffset Time)
{
    /// <summary>The time as a row stores it: RFC 3339, UTC, in microseconds.</summary>
    public string Now => TimeText.Of(Time.UtcDateTime);

    /// <summary>A new UUID (version 7), which sorts by time.</summary>
    public string NewUuid() => Guid.CreateVersion7(Time).ToString();
}
