namespace RaftCluster.Chaos.Workloads;

/// <summary>
/// The name of a row that a few clients share. They switch to a new row after a number of operations, or of unknown
/// outcomes. An operation with an unknown outcome stays pending forever, so too many would make the check intractable.
/// </summary>
/// <param name="prefix">The prefix of the name.</param>
/// <param name="mostOperations">After how many operations.</param>
internal sealed class RotatingKey(string prefix, int mostOperations)
{
    private const int MostUnknown = 6;

    private readonly Lock _lock = new();
    private int _number = 1;
    private int _operations;
    private int _unknown;

    /// <summary>Its name now.</summary>
    public string Key
    {
        get
        {
            lock (_lock)
            {
                return $"{prefix}/{_number}";
            }
        }
    }

    /// <summary>Counts an operation.</summary>
    public void Count(string key, bool isUnknown)
    {
        lock (_lock)
        {
            if (key != $"{prefix}/{_number}")
            {
                return;
            }

            _operations++;
            _unknown += isUnknown ? 1 : 0;
            if (_operations >= mostOperations || _unknown >= MostUnknown)
            {
                (_number, _operations, _unknown) = (_number + 1, 0, 0);
            }
        }
    }
}
