using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Host;

/// <summary>
/// Chooses what a read replica's options leave out: its name, free ports on loopback, and a temporary folder, which it
/// deletes when it is disposed of.
/// </summary>
internal sealed class ReplicaDefaults : IDisposable
{
    private readonly TemporaryData? _temporary;

    public ReplicaDefaults(NodeOptions options)
    {
        _temporary = options.Data is "" ? new TemporaryData(Path.GetTempPath()) : null;
        var data = _temporary?.Data ?? options.Data;

        // Both stay bound until both are known, so they differ.
        using var http = options.Specified.Http ? null : BindFreePort();
        using var peer = options.Specified.Peer ? null : BindFreePort();
        Options = In(data, options) with
        {
            Http = http?.LocalEndPoint is IPEndPoint free
                ? new UriBuilder(options.Http) { Port = free.Port }.Uri
                : options.Http,
            Peer = peer?.LocalEndPoint is IPEndPoint bound ? bound : options.Peer,
        };
    }

    public NodeOptions Options { get; }

    public void Dispose() => _temporary?.Dispose();

    /// <summary>The options that a start would have, without creating the folder or choosing the ports.</summary>
    public static NodeOptions Preview(NodeOptions options) =>
        In(options.Data is "" ? Path.Combine(Path.GetTempPath(), NewName()) : options.Data, options);

    private static NodeOptions In(string data, NodeOptions options) =>
        options with
        {
            Data = data,
            Node = options.Node is "" ? NameIn(data) ?? NewName() : options.Node,
            Specified = options.Specified with { Http = true, Peer = true },
        };

    private static string NewName() => $"replica-{RandomNumberGenerator.GetHexString(8, lowercase: true)}";

    private static string? NameIn(string folder)
    {
        try
        {
            return NodeIdentity.Read(File.ReadAllBytes(Path.Combine(folder, DataFolder.IdentityName)))?.Node;
        }
        catch (Exception unread) when (unread is IOException or UnauthorizedAccessException)
        {
            // The folder is new, or opening it will report the error.
            return null;
        }
    }

    private static Socket BindFreePort()
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        socket.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        return socket;
    }
}
