using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

internal sealed class TokenRevocation(string name) : CredentialRemoval(SystemTables.Tokens, name, Absent(name))
{
    public static Problem Absent(string name) => new(ProblemCode.Absent, $"there is no token '{name}'", "name");
}
