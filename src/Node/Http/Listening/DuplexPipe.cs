using System.IO.Pipelines;

namespace RaftCluster.Node.Http.Listening;

internal sealed record DuplexPipe(PipeReader Input, PipeWriter Output) : IDuplexPipe;
