namespace RaftCluster.Chaos.Drills;

/// <summary>The product or the manual did not do what the manual says.</summary>
/// <param name="message">What was expected, and what happened.</param>
internal sealed class DrillException(string message) : Exception(message)
{
    public static void ThrowUnless(bool isWell, string message)
    {
        if (!isWell)
        {
            throw new DrillException(message);
        }
    }
}
