using RaftCluster.Chaos.History;

namespace RaftCluster.Chaos.Workloads;

/// <summary>Writes and reads shared rows on changing nodes, sending the session token of its last response.</summary>
internal sealed class SessionClient : Client
{
    private readonly RotatingKey _keys;
    private string? _token;

    public SessionClient(ClientWorld world, Random chance, RotatingKey keys, int session)
        : base(world, chance, Workload.Session) => (_keys, Session) = (keys, session);

    /// <inheritdoc/>
    protected override async Task StepAsync(CancellationToken stop)
    {
        var key = _keys.Key;
        (string, string)[] headers =
        [
            .. _token is null ? Array.Empty<(string, string)>() : [("Raft-Session", _token)],
            .. Chance.Next(4) == 0 ? [("Raft-Fallback", "fail")] : Array.Empty<(string, string)>(),
        ];
        var (done, answer) = Chance.Next(10) switch
        {
            < 3 => await WriteAsync(Ask(OperationKind.Write, key) with { Value = NewValue() }, headers),
            < 9 => await ReadAsync(key, Consistency.Session, headers),
            _ => await ReadAsync(key, Consistency.Linearizable, headers),
        };
        _keys.Count(key, done.IsOpen);
        _token = answer?.Headers.GetValueOrDefault("Raft-Session") ?? _token;
    }
}
