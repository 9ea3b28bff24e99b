using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>A read that is answered once the read gate has opened.</summary>
internal abstract class GatedRead : RowsQuery, IAuthorizable
{
    /// <inheritdoc/>
    /// <remarks>A kind of request that does not name its keys is for administrators alone.</remarks>
    public virtual Problem? Authorize(RequestContext request, Caller caller) => caller.Require(Right.Admin);

    /// <summary>The request's body, for a request that must go on to the leader.</summary>
    public virtual ReadOnlyMemory<byte> Body => default;

    /// <summary>Answers from a view that was taken after the gate opened, and disposes it.</summary>
    public abstract ValueTask AnswerAsync(RequestContext request, IRowReader view);
}

/// <summary>A read whose whole result comes from one look at a view.</summary>
internal abstract class Lookup : GatedRead
{
    /// <inheritdoc/>
    public sealed override ValueTask AnswerAsync(RequestContext request, IRowReader view)
    {
        using (view)
        {
            return CheckHistory(view) is { } compacted ? request.RefuseAsync(compacted) : request.AnswerAsync(Find(request, view, In(view)));
        }
    }

    /// <summary>Reads the result as of a revision. It keeps nothing of the view.</summary>
    protected abstract Result Find(RequestContext request, IRowReader view, long revision);
}
