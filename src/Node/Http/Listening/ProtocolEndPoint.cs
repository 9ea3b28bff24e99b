using System.Net;

namespace RaftCluster.Node.Http.Listening;

/// <summary>
/// A virtual endpoint for one protocol on a shared address. Kestrel serves only one of these protocols on each
/// endpoint, so each protocol gets its own.
/// </summary>
internal sealed class ProtocolEndPoint(IPEndPoint shared, WireProtocol protocol) : EndPoint
{
    public IPEndPoint Shared => shared;

    public WireProtocol Protocol => protocol;

    public override string ToString() => $"{shared} ({protocol})";
}
