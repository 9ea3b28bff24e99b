namespace RaftCluster.Tests.EndToEnd.Sweep;

/// <summary>Deals the fields of each call in a random order, and none again before all have had their turn.</summary>
internal sealed class FieldDeck
{
    private readonly Dictionary<string, Queue<string[]>> _left = [];

    /// <summary>The fields that were dealt at least once.</summary>
    public HashSet<string> Dealt { get; } = [];

    /// <returns>Null if the call has no fields.</returns>
    public string[]? Deal(string call, Random random)
    {
        if (_left.GetValueOrDefault(call) is not { Count: > 0 } left)
        {
            left = _left[call] = new(Call.Named(call).Shape.Paths().OrderBy(_ => random.Next()));
        }

        if (left.TryDequeue(out var path))
        {
            Dealt.Add($"{call} {string.Join('.', path)}");
        }

        return path;
    }
}
