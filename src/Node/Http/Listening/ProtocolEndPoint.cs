using System.Net;

namespace RaftCluster.Node.Http.Listening;

/// <summary>
/// A virtual endpoint for one protocol on a shared address. Kestrel serves only one of these protocols on each
/// endpoint, so each protocol gets its own.
/// </summary>
/// <param name="shared">The shared address.</param>
/// <param name="protocol">This endpoint's protocol.</param>
internal sealed class ProtocolEndPoint(IPEndPoint shared, WireProtocol protocol) : EndPoint
{
    /// <summary>The shared address.</summary>
    public IPEndPoint Shared => shared;

    /// <summary>This endpoint's protocol.</summary>
    public WireProtocol Protocol => protocol;

    public override string ToString() => $"{shared} ({protocol})";
}
