namespace RaftCluster.Node.Platform.Rpc;

/// <summary>A gRPC method, as far as metrics and traces need to know it.</summary>
internal abstract class RpcMethod
{
    /// <summary>Its service and its name, such as <c>KV/Range</c>.</summary>
    public string Name { get; set; } = "";

    /// <summary>Its number among the methods, from 1 on.</summary>
    public int Number { get; set; }

    /// <summary>Whether it reads or writes rows. Such calls count as the node's load.</summary>
    public bool AccessesRows => Name.StartsWith("KV/", StringComparison.Ordinal) && Name != "KV/Compact";

    public bool IsWrite => AccessesRows && Name is not ("KV/Range" or "KV/RangeStream");

    /// <summary>Whether its client, or the node, sends more than one message.</summary>
    public virtual bool IsStream => false;
}
