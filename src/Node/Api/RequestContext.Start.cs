using RaftCluster.Node.Core.Auditing;

namespace RaftCluster.Node.Api;

/// <content>
/// A request whose deadline has passed never starts, because its client may have moved on. A step that waits before the
/// handler calls <see cref="MayStartAfter"/>. The client's own upload is not such a wait.
/// </content>
internal abstract partial class RequestContext
{
    /// <summary>How much longer the request may wait for its handler to start.</summary>
    public virtual TimeSpan TimeToStart => Wait;

    public bool IsLate => TimeToStart <= TimeSpan.Zero;

    /// <summary>Counts a wait against the request's timeout, and returns whether any time is left.</summary>
    public bool MayStartAfter(TimeSpan waited)
    {
        Spend(waited);
        return !IsLate;
    }

    /// <summary>Records the request in the audit log, within its timeout.</summary>
    /// <exception cref="IOException">The request must not start.</exception>
    /// <exception cref="UnauthorizedAccessException">The request must not start.</exception>
    public async ValueTask<AuditEntry> BeginAuditAsync(AuditLog audit, AuditAction action)
    {
        var startedAt = Node.Time.GetTimestamp();
        var entry = await audit.BeginAsync(action, TimeToStart);

        // After a pause of the whole process, the write can finish before the timer fires.
        if (MayStartAfter(Node.Time.GetElapsedTime(startedAt)))
        {
            return entry;
        }

        await audit.EndAsync(entry, AuditLog.NotApplied);
        throw AuditLog.TimedOut();
    }

    /// <summary>Shortens the timeout. A protocol whose deadline is already running has nothing to do.</summary>
    protected virtual void Spend(TimeSpan waited) { }
}
