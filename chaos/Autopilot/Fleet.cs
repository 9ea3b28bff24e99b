using RaftCluster.Chaos.Cluster;

namespace RaftCluster.Chaos.Autopilot;

/// <summary>Starts nodes as an autoscaler does: each with an empty disk, a certificate and the token.</summary>
internal sealed class Fleet(NodeProgram program, string folder) : IAsyncDisposable
{
    private readonly Dictionary<NodeProcess, MemberAddress> _started = [];

    public Credentials Credentials { get; } = new();

    public static MemberAddress NewAddress(string name) => MemberAddress.Make(1, hasTls: true)[0] with { Id = name };

    public MemberAddress AddressOf(NodeProcess node) => _started[node];

    public NodeProcess Start(MemberAddress at, params string[] membership)
    {
        var machine = Directory.CreateDirectory(Path.Combine(folder, $"machine{_started.Count + 1}-{at.Id}")).FullName;
        string[] arguments =
        [
            .. $"--node {at.Id} --http {at.Url} --peer {at.Peer} --replace-dead-voters 3s --exit-with-parent".Split(
                ' '
            ),
            .. Credentials.Issue(at.Id, machine),
            "--data",
            Path.Combine(machine, "data"),
            .. membership,
        ];
        var node = new NodeProcess(
            program,
            at.Id,
            at.Url,
            arguments,
            new Dictionary<string, string>(),
            $"{machine}.out"
        );
        _started[node] = at;
        node.Start();
        return node;
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var node in _started.Keys)
        {
            await node.DisposeAsync();
        }

        Credentials.Dispose();
    }
}
