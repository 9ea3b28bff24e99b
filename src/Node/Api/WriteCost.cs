namespace RaftCluster.Node.Api;

/// <summary>The measured cost of a request's write, and whether its caller has paid.</summary>
internal struct WriteCost
{
    private bool _isCharged;

    /// <summary>
    /// How long applying it will take, as the number of bytes that could be committed in that time; 0 if it was not
    /// measured. The write throttle adds it to the write's size.
    /// </summary>
    public long Work { get; private set; }

    /// <summary>Adds a measurement. Several may see the same rows, so only the highest counts.</summary>
    public void Measure(long work) => Work = Math.Max(Work, work);

    /// <summary>Discards the earlier measurements, as for another attempt of a request that has waited.</summary>
    public void MeasureAnew(long work) => Work = work;

    /// <summary>Records that the caller pays for the write's rows now.</summary>
    /// <returns>False if it has paid already.</returns>
    public bool TryCharge()
    {
        var isFirst = !_isCharged;
        _isCharged = true;
        return isFirst;
    }
}
