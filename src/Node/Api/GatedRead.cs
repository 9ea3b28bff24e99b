using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// A read that runs after the read gate has opened, that is, once the local rows are as fresh as the caller requires.
/// </summary>
internal abstract class GatedRead : RowsQuery, IAuthorizable
{
    /// <summary>Returns the error if the caller may not make this read; otherwise null.</summary>
    /// <remarks>A subclass that does not override this with a check of its keys is for administrators alone.</remarks>
    public virtual Problem? Authorize(RequestContext request, Caller caller) => caller.Require(Right.Admin);

    /// <summary>The request's body, in case it must be forwarded to the leader.</summary>
    public virtual ReadOnlyMemory<byte> Body => default;

    /// <summary>False for the definitions of tables, which never expire, and which an export needs.</summary>
    public virtual bool DependsOnExpiry => true;

    /// <summary>Responds from a view that was taken after the gate opened, and disposes the view.</summary>
    public abstract ValueTask RespondAsync(RequestContext request, IRowReader view);
}

/// <summary>A read that builds its complete result from a view at once, without streaming.</summary>
internal abstract class Lookup : GatedRead
{
    public sealed override ValueTask RespondAsync(RequestContext request, IRowReader view)
    {
        using (view)
        {
            return CheckHistory(view) is { } compacted
                ? request.RejectAsync(compacted)
                : request.RespondAsync(Find(request, view, RevisionIn(view)));
        }
    }

    /// <summary>Reads the result as of a revision. The result must not refer to the view.</summary>
    protected abstract Result Find(RequestContext request, IRowReader view, long revision);
}
