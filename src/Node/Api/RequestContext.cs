namespace RaftCluster.Node.Api;

/// <summary>The circumstances of one request. A protocol derives its own call from this, so a request costs one object.</summary>
internal abstract class RequestContext
{
    /// <summary>The node that answers.</summary>
    public abstract NodeServices Node { get; }

    /// <summary>What the caller asks of the cluster.</summary>
    public abstract CallerTerms Terms { get; }

    /// <summary>Cancelled when the caller is gone.</summary>
    public abstract CancellationToken Aborted { get; }

    /// <summary>Who asks; null when nobody needs a token, or not for this.</summary>
    public Caller? Caller { get; set; }

    /// <summary>Whether it was sent on and no answer came: what it asked for may have been done.</summary>
    public bool MayBeDone { get; set; }

    /// <summary>Whether the answer is that of an earlier request with the same idempotency key.</summary>
    public bool IsReplayed { get; set; }

    /// <summary>Whether what the answer shows was confirmed as the newest: its staleness is then nothing.</summary>
    public bool IsFresh { get; set; }
}
